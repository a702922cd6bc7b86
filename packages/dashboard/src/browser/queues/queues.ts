// The tab of the queues: their list, and the choice between it, one queue and one job.
import type { Listing } from '../api/locks-api.ts'
import type { QueueEntry } from '../api/queues-api.ts'
import { byId } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import { get } from '../base/requests.ts'
import { coveredWithin, may } from '../base/rights.ts'
import { count } from '../base/text.ts'
import { hexOf, labelOfText, textOf } from '../base/value-text.ts'
import { acrossPrefixes, showLink, table } from '../lists/table.ts'
import { clearOutcome } from './changes.ts'
import { openJob } from './job.ts'
import { isUnattended, JOB_STATES, linkToQueue, longestRunOf, longestWaitOf, statusOf } from './queue-text.ts'
import { openQueue } from './queue.ts'

const input = byId<HTMLInputElement>('queue-prefix')
const prefixes = (): string[] => (may('read') ? coveredWithin(hexOf(input.value)) : [])

const queues = table<QueueEntry>('queues', {
  keyOf: ({ name }) => name,
  columns: {
    Name: ({ name }, cell) => showLink(cell, linkToQueue(name), labelOfText(name)),
    Status: (queue, cell) => {
      cell.classList.toggle('failed', isUnattended(queue))
      return statusOf(queue)
    },
    Workers: ({ workers }) => count(workers),
    Ready: ({ ready }) => count(ready),
    'Longest wait': longestWaitOf,
    Delayed: ({ delayed }) => count(delayed),
    Running: ({ running }) => count(running),
    'Longest run': longestRunOf,
    Dead: ({ dead }, cell) => {
      cell.classList.toggle('failed', dead > 0)
      return count(dead)
    },
  },
  load: (cursor) =>
    acrossPrefixes(prefixes(), cursor, (hex, within) =>
      get<Listing<QueueEntry>>('page/queues', { prefix: textOf(hex), cursor: within }),
    ),
  none: () => {
    if (prefixes().length === 0) return 'Your token cannot list these queues. It needs the scope read for their names.'
    return input.value === '' ? 'No queue has jobs, workers or a limit.' : 'No queue has such a name.'
  },
})

input.addEventListener('input', () => {
  history.replaceState(null, '', linkTo('queues', hexOf(input.value)))
  queues.open()
})

export function openQueues({ view, subject }: Address): void {
  const text = textOf(subject)
  byId('all-queues').hidden = view !== 'queues'
  byId('one-queue').hidden = view !== 'queue' && view !== 'jobs'
  byId('one-job').hidden = view !== 'job'
  clearOutcome()
  if (view === 'job') return openJob(...splitAt('\0', text))
  if (view === 'queue') return openQueue(text, undefined)
  if (view === 'jobs') {
    const [state, name] = splitAt('/', text)
    return openQueue(
      name,
      JOB_STATES.find((each) => each === state),
    )
  }
  input.value = text
  queues.open()
}

function splitAt(separator: string, text: string): [string, string] {
  const [first = '', ...rest] = text.split(separator)
  return [first, rest.join(separator)]
}
