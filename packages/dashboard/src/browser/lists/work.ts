// The view of a user-defined machine's pending timers, calls and effects.
import { offer } from '../base/actions.ts'
import { byId } from '../base/dom.ts'
import type { Listing } from '../api/locks-api.ts'
import { get, poller, post, shownIn, urlOf } from '../base/requests.ts'
import { table, TABLE_POLL_MS } from './table.ts'
import { count } from '../base/text.ts'

interface Work {
  readonly id: string
  readonly kind: string
  readonly name: string
  readonly group?: string
  readonly state: string
  readonly dueAt?: number
  readonly tries: number
  readonly error?: string
}

const show = table<Work>('work', ({ id }) => id, {
  Id: ({ id }) => id,
  Kind: ({ kind }) => kind,
  Name: ({ group, name }) => (group ? `${group}/${name}` : name),
  State: ({ state, dueAt }) => (dueAt === undefined ? state : `due ${new Date(dueAt).toLocaleString()}`),
  Failures: ({ tries }) => count(tries),
  'Last error': ({ error = '' }) => error,
  Actions: ({ id, kind, state, tries }, cell) => {
    const hasFailed = state === 'dead' || (kind !== 'call' && tries > 0)
    offer(cell, hasFailed ? ['retry', 'cancel'] : ['cancel'], id, (what) =>
      shownIn(byId('work-done'), post(urlOf(`page/work/${what}`, { id }), {})).then(openWork),
    )
  },
})

export const openWork: () => void = poller(byId('work-problem'), TABLE_POLL_MS, async (current) =>
  show(await current(get<Listing<Work>>('page/work')), 'No work is pending.'),
)
