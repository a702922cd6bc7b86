// A table that shows a list from a replica, one page at a time, and keeps its rows across updates.
import { byId, list, make, report, say } from '../base/dom.ts'
import type { Listing } from '../api/locks-api.ts'
import { Pager } from '../base/pager.ts'
import { isRefusal, poller } from '../base/requests.ts'
import { proseOf } from '../base/value-text.ts'

/** The tables are refreshed at this interval, in ms. */
export const TABLE_POLL_MS = 2_000
const PAGE_ENTRIES = 100

/** Returns the text of a cell, or fills the cell itself. */
type Column<Entry> = (entry: Entry, cell: HTMLElement) => string | void

interface Definition<Entry> {
  readonly keyOf: (entry: Entry) => string | number
  readonly columns: Readonly<Record<string, Column<Entry>>>
  /** Requests the page with this cursor. */
  readonly load: (cursor: string) => Promise<Listing<Entry>>
  /** The text in place of an empty list. */
  readonly none: () => string
}

export interface Table {
  /** Empties the table, because it is to show another list, and loads the first page. */
  readonly open: () => void
  readonly refresh: () => void
}

/** Builds a table in the element `id`. Once opened, it is refreshed for as long as it is visible. */
export function table<Entry>(id: string, { keyOf, columns, load, none }: Definition<Entry>): Table {
  const heads = Object.keys(columns)
  const head = make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name)))
  const body = make('tbody')
  const shown = make('table', { class: 'stacks list', hidden: '' }, make('thead', {}, head), body)
  const caption = make('p', { class: 'empty' })
  const card = make('div', { class: 'card' }, shown, caption)
  const problem = make('p', { class: 'notice', role: 'status' })
  const pager = new Pager(() => {
    if (card.getBoundingClientRect().top < 0) card.scrollIntoView()
    refresh()
  })
  byId(id).append(problem, card, pager.element)

  const cellOf = (name: string, i: number): HTMLElement =>
    i === 0 ? make('th', { scope: 'row' }) : make('td', { 'data-name': name })
  const show = (entries: readonly Entry[], note: string): void => {
    shown.hidden = entries.length === 0
    card.hidden = shown.hidden && note === ''
    say(caption, shown.hidden ? note : '')
    list(
      body,
      entries,
      keyOf,
      () => make('tr', {}, ...heads.map(cellOf)),
      (row, entry) => {
        for (const [i, column] of Object.values(columns).entries()) {
          const text = column(entry, row.cells[i]!)
          if (text !== undefined) say(row.cells[i]!, text)
        }
      },
    )
  }
  const refresh = poller(problem, TABLE_POLL_MS, async (current) => {
    const { entries, next } = await current(load(pager.cursor)).catch((error: unknown) => {
      if (isRefusal(error)) show([], '')
      throw error
    })
    // The entries of this page are gone, which does not mean that the list is empty.
    if (entries.length === 0 && pager.cursor !== '') return pager.back()
    show(entries, none())
    pager.show(next)
  })
  const open = (): void => {
    pager.reset()
    report(problem, '')
    show([], 'Loading …')
    refresh()
  }
  return { open, refresh }
}

/** One page of the concatenated lists of several prefixes. Its cursor is the position of a prefix, and the cursor there. */
export async function acrossPrefixes<Entry>(
  prefixes: readonly string[],
  cursor: string,
  load: (prefix: string, cursor: string) => Promise<Listing<Entry>>,
): Promise<Listing<Entry>> {
  const [, position = '0', within = ''] = /^(\d+) (.*)$/s.exec(cursor) ?? []
  const entries: Entry[] = []
  for (let i = Number(position); i < prefixes.length; i++) {
    const part = await load(prefixes[i]!, i === Number(position) ? within : '')
    if (entries.length >= PAGE_ENTRIES && part.entries.length > 0) return { entries, next: `${i} ` }
    entries.push(...part.entries)
    if (part.next !== undefined) return { entries, next: `${i} ${part.next}` }
  }
  return { entries }
}

/** Fills a cell with a link. The target of a row's link never changes. */
export function showLink(cell: HTMLElement, href: string, text: string): void {
  say(cell.firstElementChild ?? cell.appendChild(make('a', { href })), text)
}

/** Fills a cell with an error. A long one scrolls, and takes no width from the other columns. */
export function showError(cell: HTMLElement, error: string): void {
  cell.classList.toggle('error', error !== '')
  if (error === '') cell.replaceChildren()
  else say(cell.firstElementChild ?? cell.appendChild(make('pre')), proseOf(error))
}
