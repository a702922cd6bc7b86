// The tables of locks, sessions and pending work, refreshed every few seconds while the page is visible. Their names are user data.
import { offer } from './actions.js'
import { list, make, say } from './dom.js'
import { offerRevoke } from './requests.js'
import { count, duration } from './text.js'

const EVERY_MS = 3_000

const LOCKS = {
  path: 'page/locks',
  box: document.querySelector('#locks'),
  none: 'No lock is held or waited for.',
  heads: ['Lock', 'Held', 'Waiting', 'Actions'],
  key: ({ name }) => name,
  cells: ({ name, waiters, ...lock }) => [name, holderOf(lock), count(waiters)],
  actions: offerRevoke,
}
const SESSIONS = {
  path: 'page/sessions',
  box: document.querySelector('#sessions'),
  none: 'No session is open.',
  heads: ['Session', 'TTL', 'Keys'],
  key: ({ id }) => id,
  cells: ({ id, name, ttlMs, keys }) => [name === '' ? `number ${id}` : name, duration(ttlMs), count(keys)],
}
const WORK = {
  path: 'page/work',
  box: document.querySelector('#work'),
  none: 'No work is pending.',
  heads: ['Id', 'Kind', 'Name', 'State', 'Failures', 'Last error', 'Actions'],
  key: ({ id }) => id,
  cells: ({ id, kind, name, group, state, dueAt, tries, error = '' }) => [
    id,
    kind,
    group ? `${group}/${name}` : name,
    dueAt === undefined ? state : `due ${new Date(dueAt).toLocaleString()}`,
    count(tries),
    error,
  ],
  actions(cell, { id, kind, state, tries }, query) {
    const hasFailed = state === 'dead' || (kind !== 'call' && tries > 0)
    const parameters = new URLSearchParams(query)
    parameters.set('id', id)
    offer(cell, hasFailed ? ['retry', 'cancel'] : ['cancel'], id, (what) => `page/work/${what}?${parameters}`)
  },
}

function holderOf({ token, state, says }) {
  if (state === 'free') return 'free: its last holder did not release it'
  if (state === 'passed on') return 'being passed to the next waiter'
  return `by token ${token}${says === '' ? '' : `: ${says}`}`
}

export function followTables(query) {
  const input = make('input', { type: 'search', id: 'prefix', autocomplete: 'off', spellcheck: 'false' })
  LOCKS.box.before(make('p', {}, make('label', { for: 'prefix' }, 'Filter by prefix '), input))
  const look = async () => {
    if (document.hidden) return
    const locks = new URLSearchParams(query)
    locks.set('prefix', input.value)
    await Promise.all([show(LOCKS, `?${locks}`), show(SESSIONS, query), show(WORK, query)])
  }
  const lookOn = () => look().finally(() => setTimeout(lookOn, EVERY_MS))
  input.addEventListener('input', look)
  lookOn()
}

async function show(table, query) {
  const { box, none, heads, key, cells, actions } = table
  const asked = (table.asked = (table.asked ?? 0) + 1)
  const { entries, more, problem, isAbsent = false } = await fetched(table.path + query)
  // A newer request has overtaken this one.
  if (asked !== table.asked) return
  if (problem === undefined) box.parentElement.hidden = isAbsent
  const isEmpty = entries.length === 0
  if (box.childElementCount === 0) {
    const head = make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name)))
    box.append(make('table', {}, make('thead', {}, head), make('tbody')), make('p', { class: 'hint' }))
  }
  const [shown, caption] = box.children
  shown.hidden = isEmpty
  say(caption, problem ?? (isEmpty ? none : more ? `The first ${entries.length}; there are more.` : ''))
  list(
    shown.tBodies[0],
    entries,
    key,
    () => make('tr', {}, ...heads.map(() => make('td'))),
    (row, entry) => {
      cells(entry).forEach((text, i) => say(row.cells[i], text))
      actions?.(row.lastElementChild, entry, query)
    },
  )
}

async function fetched(path) {
  const nothing = { entries: [], more: false }
  try {
    const response = await fetch(path)
    if (response.status === 204) return { ...nothing, isAbsent: true }
    return response.ok ? await response.json() : { ...nothing, problem: `Not shown: ${(await response.text()).trim()}` }
  } catch {
    return { ...nothing, problem: 'Not shown: the server of this page does not answer.' }
  }
}
