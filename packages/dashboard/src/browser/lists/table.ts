// A table that shows a list from a replica, and keeps its rows across updates.
import { byId, list, make, say } from '../base/dom.ts'
import type { Listing } from '../api/locks-api.ts'

/** The tables are refreshed at this interval, in ms. */
export const TABLE_POLL_MS = 2_000

/** Returns the text of a cell, or fills the cell itself. */
type Column<Entry> = (entry: Entry, cell: HTMLElement) => string | void

/** Builds a table in the element `id`. Returns a function that shows a listing, or `none` in place of an empty one. */
export function table<Entry>(
  id: string,
  keyOf: (entry: Entry) => string | number,
  columns: Readonly<Record<string, Column<Entry>>>,
): (listing: Listing<Entry>, none: string) => void {
  const heads = Object.keys(columns)
  const head = make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name)))
  const body = make('tbody')
  const shown = make('table', { class: 'stacks', hidden: '' }, make('thead', {}, head), body)
  const caption = make('p', { class: 'empty' }, 'Loading …')
  byId(id).append(shown, caption)
  return ({ entries, more }, none) => {
    shown.hidden = entries.length === 0
    say(caption, shown.hidden ? none : more ? `These are the first ${entries.length}.` : '')
    list(
      body,
      entries,
      keyOf,
      () =>
        make(
          'tr',
          {},
          ...heads.map((name, i) => (i === 0 ? make('th', { scope: 'row' }) : make('td', { 'data-name': name }))),
        ),
      (row, entry) => {
        for (const [i, column] of Object.values(columns).entries()) {
          const text = column(entry, row.cells[i]!)
          if (text !== undefined) say(row.cells[i]!, text)
        }
      },
    )
  }
}
