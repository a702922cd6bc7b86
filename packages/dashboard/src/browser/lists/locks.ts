// The view of locks, semaphores and sessions.
import { button, byId, list, make, report, say } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import type { Listing, LockEntry, SessionEntry } from '../api/locks-api.ts'
import { change, get, poller, shownIn } from '../base/requests.ts'
import { coveredWithin, covers, may } from '../base/rights.ts'
import { table, TABLE_POLL_MS } from './table.ts'
import { count, duration } from '../base/text.ts'
import { hexOf, labelOf, textOf } from '../base/value-text.ts'

const input = byId<HTMLInputElement>('prefix')
const done = byId('lock-done')
/** The hold whose revocation `done` reports. */
let revoked: Pick<LockEntry, 'hex' | 'token'> | undefined

const showLocks = table<LockEntry>('locks', (row) => `${row.hex} ${'semaphore' in row}`, {
  Name: ({ hex }) => labelOf(hex),
  Kind: kindOf,
  Holders: (row, cell) =>
    list(
      cell.firstElementChild ?? cell.appendChild(make('ul', { class: 'holders' })),
      row.semaphore?.holders ?? [row],
      ({ hex, token, state, says }) => `${hex} ${token} ${state} ${says}`,
      (holder) => holderItem(row, holder),
      showAge,
    ),
  Waiting: waitersOf,
})

const showSessions = table<SessionEntry>('sessions', ({ id }) => id, {
  Id: ({ id, lease }) => lease ?? String(id),
  Name: ({ name, lease }) => (lease === undefined ? labelOf(hexOf(name)) : 'etcd lease'),
  TTL: ({ ttlMs }) => duration(ttlMs),
  Keys: ({ keys }) => count(keys),
})

const refresh = poller(byId('lock-problem'), TABLE_POLL_MS, async (current) => {
  const mayList = may('read') || may('lock')
  const prefixes = mayList ? coveredWithin(hexOf(input.value)) : []
  const parts = await current(
    Promise.all(
      prefixes.map((hex) => get<Listing<LockEntry>>('page/locks', { prefix: textOf(hex), semaphores: 'true' })),
    ),
  )
  const entries = parts.flatMap((part) => part.entries)
  // Beside a new holder, the notice would seem to be about that one.
  if (entries.some(({ hex, token }) => hex === revoked?.hex && token > revoked.token)) clearNotice()
  showLocks(
    { entries, more: parts.some(({ more }) => more) },
    prefixes.length === 0 ? 'Your token cannot list these locks.' : 'No lock is held or waited for.',
  )
  if (mayList && covers('')) showSessions(await current(get('page/sessions')), 'No session is open.')
  else showSessions({ entries: [], more: false }, 'Sessions are listed only for a token that can read all keys.')
})

input.addEventListener('input', () => {
  history.replaceState(null, '', linkTo('locks', hexOf(input.value)))
  clearNotice()
  refresh()
})

export function openLocks({ subject }: Address): void {
  input.value = textOf(subject)
  clearNotice()
  refresh()
}

function clearNotice(): void {
  revoked = undefined
  report(done, '')
}

function kindOf({ semaphore }: LockEntry): string {
  if (semaphore === undefined) return 'lock'
  const { limit, weight, held, holders } = semaphore
  const omitted = held > holders.length ? ` (${holders.length} of ${count(held)} holders are shown)` : ''
  return `semaphore, ${count(weight)} of ${count(limit)} in use${omitted}`
}

function waitersOf({ waiters, waiting = [] }: LockEntry): string {
  const names = waiting.map((name) => labelOf(hexOf(name)) || 'unnamed')
  return names.length === 0
    ? count(waiters)
    : `${count(waiters)}: ${names.join(', ')}${waiters > names.length ? ', …' : ''}`
}

function showAge(item: Element, { age }: LockEntry): void {
  const element = item.querySelector('.age')
  if (element === null || age === undefined) return
  const { ms, isLowerBound } = age
  if (ms < 1_000) say(element, isLowerBound ? '' : ', just acquired')
  else say(element, `, held for ${isLowerBound ? 'at least ' : ''}${duration(ms)}`)
}

function holderItem(row: LockEntry, { hex, token, state, says, weight = 1 }: LockEntry): HTMLElement {
  if (state === 'free') return make('li', { class: 'hint' }, 'free: its last holder did not release it')
  const name = 'semaphore' in row ? `permit ${token} of ${labelOf(row.hex)}` : labelOf(hex)
  const revoke = (): void => {
    if (confirm(`Take ${name} from its holder? The holder learns of it only at its next renewal.`))
      void shownIn(done, change({ action: 'revoke', key: hex, ifVersion: token }, name)).then((isDone) => {
        revoked = isDone ? { hex, token } : undefined
        refresh()
      })
  }
  const details = make('span', { class: 'hint' }, `token ${token}${weight === 1 ? '' : `, weight ${weight}`}`)
  const text =
    state === 'held'
      ? [labelOf(hexOf(says)), ' ', details, make('span', { class: 'hint age' })]
      : ['being passed to the next waiter']
  return make(
    'li',
    {},
    make('span', {}, ...text),
    may('lock') && token !== 0 ? button('Revoke', revoke, `Revoke ${name}`) : '',
  )
}
