// The view of locks, semaphores and sessions, and that of all holders and waiters of one lock or semaphore.
import { button, byId, list, make, report, say } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import type { Listing, LockEntry, SessionEntry, WaiterEntry } from '../api/locks-api.ts'
import { change, get, shownIn } from '../base/requests.ts'
import { coveredWithin, covers, may } from '../base/rights.ts'
import { acrossPrefixes, showLink, table } from './table.ts'
import { count, duration } from '../base/text.ts'
import { hexOf, labelOf, labelOfText, textOf } from '../base/value-text.ts'

const input = byId<HTMLInputElement>('prefix')
const done = byId('lock-done')
/** The hold whose revocation `done` reports. */
let revoked: Pick<LockEntry, 'hex' | 'token'> | undefined
/** The lock or the semaphore that has the view to itself. */
let opened: Address | undefined

const mayList = (): boolean => may('read') || may('lock')
const prefixes = (): string[] => (mayList() ? coveredWithin(hexOf(input.value)) : [])
const maySeeSessions = (): boolean => mayList() && covers('')

const locks = table<LockEntry>('locks', {
  keyOf: (row) => `${row.hex} ${'semaphore' in row}`,
  columns: {
    Name: (row, cell) => showLink(cell, linkTo('semaphore' in row ? 'semaphore' : 'lock', row.hex), labelOf(row.hex)),
    Kind: kindOf,
    Holders: (row, cell) => showHolders(cell, row.semaphore?.holders ?? [row], row.semaphore && row.hex),
    Waiting: showWaiters,
  },
  load: (cursor) =>
    acrossPrefixes(prefixes(), cursor, (hex, within) =>
      get<Listing<LockEntry>>('page/locks', { prefix: textOf(hex), semaphores: 'true', cursor: within }),
    ),
  none: () => (prefixes().length === 0 ? 'Your token cannot list these locks.' : 'No lock is held or waited for.'),
})

const sessions = table<SessionEntry>('sessions', {
  keyOf: ({ id }) => id,
  columns: {
    Id: ({ id, lease }) => lease ?? String(id),
    Name: ({ name, lease }) => (lease === undefined ? labelOfText(name) : 'etcd lease'),
    TTL: ({ ttlMs }) => duration(ttlMs),
    Keys: ({ keys }) => count(keys),
  },
  load: async (cursor) => (maySeeSessions() ? get('page/sessions', { cursor }) : { entries: [] }),
  none: () =>
    maySeeSessions() ? 'No session is open.' : 'Sessions are listed only for a token that can read all keys.',
})

const loadOfOpened = <Entry>(what: string, cursor: string): Promise<Listing<Entry>> =>
  get('page/locks', { list: what, [opened!.view]: opened!.subject, cursor })

const holders = table<LockEntry>('lock-holders', {
  keyOf: ({ hex }) => hex,
  columns: {
    Holder: (row, cell) => showHolders(cell, [row], opened!.view === 'semaphore' ? opened!.subject : undefined),
  },
  load: (cursor) => loadOfOpened('holders', cursor),
  none: () => 'Nobody holds it.',
})

const waiters = table<WaiterEntry>('lock-waiters', {
  keyOf: ({ position }) => position,
  columns: { Position: ({ position }) => count(position), Process: ({ name }) => processOf(name) },
  load: (cursor) => loadOfOpened('waiters', cursor),
  none: () => 'Nobody waits for it.',
})

input.addEventListener('input', () => {
  history.replaceState(null, '', linkTo('locks', hexOf(input.value)))
  clearNotice()
  locks.open()
})

export function openLocks(address: Address): void {
  opened = address.view === 'locks' ? undefined : address
  byId('all-locks').hidden = opened !== undefined
  byId('one-lock').hidden = opened === undefined
  clearNotice()
  if (opened === undefined) input.value = textOf(address.subject)
  else say(byId('lock-name'), labelOf(opened.subject))
  for (const each of opened === undefined ? [locks, sessions] : [holders, waiters]) each.open()
}

function clearNotice(): void {
  revoked = undefined
  report(done, '')
}

function kindOf({ semaphore }: LockEntry): string {
  if (semaphore === undefined) return 'lock'
  const { limit, weight, held, holders: shown } = semaphore
  const omitted = held > shown.length ? ` (open it to see all ${count(held)} holders)` : ''
  return `semaphore, ${count(weight)} of ${count(limit)} in use${omitted}`
}

const processOf = (name: string): string => labelOfText(name) || 'unnamed'

function showWaiters(row: LockEntry, cell: HTMLElement): void {
  const { waiters: total, waiting = [], hex } = row
  const all = make('a', { href: linkTo('semaphore' in row ? 'semaphore' : 'lock', hex) }, 'Show all')
  if (!cell.hasChildNodes()) cell.append(make('span'), all)
  const names = waiting.length === 0 ? '' : `: ${waiting.map(processOf).join(', ')}`
  const isCut = waiting.length > 0 && total > waiting.length
  say(cell.firstElementChild!, `${count(total)}${names}${isCut ? ', … ' : ''}`)
  cell.querySelector('a')!.hidden = !isCut
}

/** `semaphore` is the name of the semaphore whose permits these are. */
function showHolders(cell: HTMLElement, shown: readonly LockEntry[], semaphore: string | undefined): void {
  // Beside a new holder, the notice would seem to be about that one.
  if (shown.some(({ hex, token }) => hex === revoked?.hex && token > revoked.token)) clearNotice()
  list(
    cell.firstElementChild ?? cell.appendChild(make('ul', { class: 'holders' })),
    shown,
    ({ hex, token, state, says }) => `${hex} ${token} ${state} ${says}`,
    (holder) => holderItem(holder, semaphore),
    showAge,
  )
}

function showAge(item: Element, { age }: LockEntry): void {
  const element = item.querySelector('.age')
  if (element === null || age === undefined) return
  const { ms, isLowerBound } = age
  if (ms < 1_000) say(element, isLowerBound ? '' : ', just acquired')
  else say(element, `, held for ${isLowerBound ? 'at least ' : ''}${duration(ms)}`)
}

function holderItem({ hex, token, state, says, weight = 1 }: LockEntry, semaphore: string | undefined): HTMLElement {
  if (state === 'free') return make('li', { class: 'hint' }, 'free: its last holder did not release it')
  const name = semaphore === undefined ? labelOf(hex) : `permit ${token} of ${labelOf(semaphore)}`
  const revoke = (): void => {
    if (confirm(`Take ${name} from its holder? The holder learns of it only at its next renewal.`))
      void shownIn(done, change({ action: 'revoke', key: hex, ifVersion: token }, name)).then((isDone) => {
        revoked = isDone ? { hex, token } : undefined
        const shown = opened === undefined ? locks : holders
        shown.refresh()
      })
  }
  const details = make('span', { class: 'hint' }, `token ${token}${weight === 1 ? '' : `, weight ${weight}`}`)
  const text =
    state === 'held'
      ? [labelOfText(says), ' ', details, make('span', { class: 'hint age' })]
      : ['being passed to the next waiter']
  return make(
    'li',
    {},
    make('span', {}, ...text),
    may('lock') && token !== 0 ? button('Revoke', revoke, `Revoke ${name}`) : '',
  )
}
