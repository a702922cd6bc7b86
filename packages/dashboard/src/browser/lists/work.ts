// The view of a user-defined machine's pending timers, calls and effects.
import { offer } from '../base/actions.ts'
import { byId } from '../base/dom.ts'
import { get, post, shownIn, urlOf } from '../base/requests.ts'
import { showError, table, type Table } from './table.ts'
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

const work: Table = table<Work>('work', {
  keyOf: ({ id }) => id,
  columns: {
    Id: ({ id }) => id,
    Kind: ({ kind }) => kind,
    Name: ({ group, name }) => (group ? `${group}/${name}` : name),
    State: ({ state, dueAt }) => (dueAt === undefined ? state : `due ${new Date(dueAt).toLocaleString()}`),
    Failures: ({ tries }) => count(tries),
    'Last error': ({ error = '' }, cell) => showError(cell, error),
    Actions: ({ id, kind, state, tries }, cell) => {
      const hasFailed = state === 'dead' || (kind !== 'call' && tries > 0)
      offer(cell, hasFailed ? ['retry', 'cancel'] : ['cancel'], id, (what) =>
        shownIn(byId('work-done'), post(urlOf(`page/work/${what}`, { id }), {})).then(work.refresh),
      )
    },
  },
  load: (cursor) => get('page/work', { cursor }),
  none: () => 'No work is pending.',
})

export const openWork: () => void = work.open
