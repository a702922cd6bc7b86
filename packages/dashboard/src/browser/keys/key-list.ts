// The keys and folders under a prefix, one page at a time.
import { byId, list, make, say } from '../base/dom.ts'
import type { KeyAnswers } from '../api/keys-api.ts'
import { foldersOf, linkTo, type Address } from '../base/links.ts'
import { Pager } from '../base/pager.ts'
import { ask, poller } from '../base/requests.ts'
import { coveredWithin, may, whyUnreadable } from '../base/rights.ts'
import { bytes } from '../base/text.ts'
import { labelOf, nameIn } from '../base/value-text.ts'

type Quota = NonNullable<KeyAnswers['list']['quotas']>[number]

const MAX_QUOTAS = 5
const input = byId<HTMLInputElement>('key-prefix')
const create = byId<HTMLAnchorElement>('key-create')
const openTyped = byId<HTMLAnchorElement>('key-open')
const rows = byId('key-list')
const pager = new Pager(() => {
  rows.scrollTop = 0
  refresh()
})
openTyped.before(pager.element)
let prefix = ''
let selected: string | undefined

const folderOf = (hex: string): string => foldersOf(hex).at(-1) ?? ''

const refresh = poller(byId('key-list-problem'), 1_000, async (current) => {
  const refusal = whyUnreadable(prefix)
  // Above its prefixes, a token sees those as folders.
  const page: KeyAnswers['list'] =
    refusal === undefined
      ? await current(ask('list', { key: prefix, start: pager.cursor }))
      : { entries: may('read') || may('view') ? coveredWithin(prefix).map((key) => ({ key, isFolder: true })) : [] }
  const folder = folderOf(prefix)
  pager.show(page.next)
  say(byId('key-list-note'), refusal ?? (page.entries.length === 0 ? 'No keys here.' : ''))
  const { quotas = [] } = page
  const full = quotas.filter(isFull)
  showQuotas(quotas)
  // A deleted key is not listed, but its history can be opened.
  openTyped.hidden = refusal !== undefined || prefix === folder || page.entries[0]?.key === prefix
  list(
    rows,
    page.entries,
    ({ key, isFolder }) => `${folder} ${key} ${isFolder}`,
    ({ key, isFolder }) => {
      const link = make('a', { href: linkTo(isFolder ? 'keys' : 'key', key) }, labelOf(key.slice(folder.length) || key))
      return make('li', { class: isFolder ? 'folder' : undefined }, link)
    },
    (item, { key, isFolder }) => {
      item.ariaCurrent = key === selected ? 'true' : null
      item.classList.toggle('full', isFolder && full.some((quota) => quota.prefix === key))
    },
  )
})

const isFull = ({ used, limit }: Quota): boolean => used >= limit

function showQuotas(quotas: readonly Quota[]): void {
  const lines = quotas.slice(0, MAX_QUOTAS).map((quota) => {
    const name = `Quota of ${quota.prefix === '' ? 'all keys' : labelOf(quota.prefix)}`
    return `${name}${isFull(quota) ? ' is full' : ''}: ${bytes(quota.used)} of ${bytes(quota.limit)} used.`
  })
  if (quotas.length > MAX_QUOTAS) lines.push(`${quotas.length - MAX_QUOTAS} more quotas are not shown.`)
  const element = byId('key-quota')
  element.hidden = lines.length === 0
  element.className = quotas.some(isFull) ? 'notice failed' : 'hint'
  say(element, lines.join('\n'))
}

input.addEventListener('input', () => {
  const link = linkTo('keys', nameIn(input.value, prefix))
  // Typing adds at most one entry to the browser's history.
  if (location.hash.startsWith(linkTo('keys'))) location.replace(link)
  else location.assign(link)
})

export function openKeyList({ view, subject }: Address): void {
  selected = view === 'key' ? subject : undefined
  const wanted = selected === undefined ? subject : prefixFor(selected)
  if (wanted !== prefix) {
    pager.reset()
    rows.scrollTop = 0
  }
  prefix = wanted
  if (nameIn(input.value, prefix) !== prefix) input.value = labelOf(prefix)
  create.hidden = view === 'new-key' || !may('write') || !may('read')
  create.href = linkTo('new-key', coveredWithin(prefix)[0] ?? coveredWithin('')[0])
  openTyped.href = linkTo('key', prefix)
  say(openTyped, `Look up ${labelOf(prefix)} in the history`)
  list(
    byId('key-path'),
    ['', ...foldersOf(prefix)],
    (folder) => folder,
    (folder) => {
      const name = labelOf(folder.slice(folderOf(folder.slice(0, -2)).length, -2)) || '/'
      return make('a', { href: linkTo('keys', folder) }, folder === '' ? 'All keys' : name)
    },
  )
  refresh()
}

/** The list stays as it is if it contains the key, and otherwise shows the key's folder. */
function prefixFor(key: string): string {
  const folder = folderOf(key)
  const around = key.startsWith(prefix) && prefix.startsWith(folder) ? prefix : folder
  return coveredWithin(around).find((each) => key.startsWith(each)) ?? ''
}
