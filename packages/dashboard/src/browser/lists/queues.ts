// The view of job queues: their counts, and the dead jobs of the chosen one.
import type { Listing } from '../api/locks-api.ts'
import type { DeadJobEntry, QueueEntry } from '../api/queues-api.ts'
import { byId, make, say } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import { get, poller } from '../base/requests.ts'
import { coveredWithin, may } from '../base/rights.ts'
import { count, duration } from '../base/text.ts'
import { hexOf, labelOf, textOf } from '../base/value-text.ts'
import { table, TABLE_POLL_MS } from './table.ts'

const NONE = { entries: [], more: false }
const labelOfText = (text: string): string => labelOf(hexOf(text))
/** The queue in the page's address. Without one, the first queue that has dead jobs is shown. */
let chosen = ''

const showQueues = table<QueueEntry>('queues', ({ name }) => name, {
  Name: ({ name }, cell) => {
    if (!cell.hasChildNodes()) cell.append(make('a', { href: linkTo('queues', hexOf(name)) }, labelOfText(name)))
  },
  Ready: ({ ready }) => count(ready),
  'Longest wait': ({ ready, oldestReadyMs }) => (ready === 0 ? '' : duration(oldestReadyMs)),
  Delayed: ({ delayed }) => count(delayed),
  Running: ({ running }) => count(running),
  Dead: ({ dead }, cell) => {
    cell.classList.toggle('failed', dead > 0)
    return count(dead)
  },
})

const showDeadJobs = table<DeadJobEntry>('dead-jobs', ({ id }) => id, {
  Id: ({ id }) => labelOfText(id),
  Attempts: ({ attempts }) => count(attempts),
  'Last error': ({ error }) => labelOfText(error),
})

const refresh = poller(byId('queue-problem'), TABLE_POLL_MS, async (current) => {
  const prefixes = may('read') ? coveredWithin('') : []
  const parts = await current(
    Promise.all(prefixes.map((hex) => get<Listing<QueueEntry>>('page/queues', { prefix: textOf(hex) }))),
  )
  const entries = parts.flatMap((part) => part.entries)
  showQueues(
    { entries, more: parts.some(({ more }) => more) },
    may('read') ? 'No queue has jobs.' : 'Queues are listed only for a token with the scope read.',
  )
  const queue = chosen || entries.find(({ dead }) => dead > 0)?.name
  const dead = queue === undefined ? NONE : await current(get<Listing<DeadJobEntry>>('page/queues/dead', { queue }))
  say(byId('dead-jobs-title'), queue === undefined ? 'Dead jobs' : `Dead jobs of ${labelOfText(queue)}`)
  showDeadJobs(dead, 'No job is dead.')
})

export function openQueues({ subject }: Address): void {
  chosen = textOf(subject)
  refresh()
}
