// The view of one queue: why its jobs wait, and the jobs of one state.
import type { JobEntry, JobState, QueueEntry } from '../api/queues-api.ts'
import { byId, list, make, report, say, showFacts } from '../base/dom.ts'
import { get, isRefusal, poller } from '../base/requests.ts'
import { count } from '../base/text.ts'
import { labelOfText } from '../base/value-text.ts'
import { showError, showLink, table, TABLE_POLL_MS } from '../lists/table.ts'
import { offerForAll, offerForJob, offerPause } from './changes.ts'
import {
  isUnattended,
  JOB_STATES,
  limitOf,
  linkToJob,
  linkToJobs,
  longestRunOf,
  longestWaitOf,
  stateOf,
  statusOf,
} from './queue-text.ts'

const content = byId('queue-content')
const problem = byId('queue-problem')
const note = byId('queue-note')
let queue = ''
/** Undefined until the counts are known, if the address names no state. */
let state: JobState | undefined

const jobs = table<JobEntry>('jobs', {
  keyOf: ({ id }) => id,
  columns: {
    Id: ({ id }, cell) => showLink(cell, linkToJob(queue, id), labelOfText(id)),
    State: stateOf,
    Attempts: ({ attempt }) => count(attempt),
    Worker: ({ worker }) => labelOfText(worker),
    'Last error': ({ error }, cell) => showError(cell, error),
    Actions: (job, cell) => offerForJob(cell, queue, job, refreshAll),
  },
  load: (cursor) => get('page/queues/jobs', { queue, state: state!, cursor }),
  none: () => `No job is ${state}.`,
})

const refresh = poller(problem, TABLE_POLL_MS, async (current) => {
  const found = await current(get<QueueEntry | null>('page/queues', { queue })).catch((error: unknown) => {
    if (isRefusal(error)) showNothing('')
    throw error
  })
  if (found === null) return showNothing('This queue is unknown: it has no jobs, workers or limit.')
  const wasHidden = content.hidden
  content.hidden = false
  say(note, '')
  state ??= (['dead', 'running', 'ready', 'delayed'] as const).find((each) => found[each] > 0) ?? 'ready'
  show(found, state)
  if (wasHidden) jobs.open()
})

function refreshAll(): void {
  refresh()
  jobs.refresh()
}

export function openQueue(name: string, wanted: JobState | undefined): void {
  const staysOpen = name === queue && wanted !== undefined && !content.hidden
  queue = name
  state = wanted
  say(byId('queue-name'), labelOfText(name))
  report(problem, '')
  // Until the answer arrives, the button would be that of the previous state.
  byId('jobs-actions').hidden = true
  if (staysOpen) jobs.open()
  else showNothing('Loading …')
  refresh()
}

function showNothing(reason: string): void {
  content.hidden = true
  byId('queue-actions').hidden = true
  say(note, reason)
}

function show(found: QueueEntry, shown: JobState): void {
  say(byId('queue-status'), statusOf(found))
  byId('queue-status').classList.toggle('failed', isUnattended(found))
  showFacts(byId('queue-facts'), [
    ['Workers', count(found.workers)],
    ['Limit', limitOf(found)],
    ['Longest wait', longestWaitOf(found) || 'none'],
    ['Longest run', longestRunOf(found) || 'none'],
  ])
  list(
    byId('job-states'),
    JOB_STATES,
    (each) => `${each} ${queue}`,
    (each) => make('a', { href: linkToJobs(queue, each) }),
    (link, each) => {
      say(link, `${count(found[each])} ${each}`)
      link.ariaCurrent = each === shown ? 'true' : null
    },
  )
  offerPause(byId('queue-actions'), found, refresh)
  offerForAll(byId('jobs-actions'), found, shown, refreshAll)
  byId('queue-actions').hidden = false
  byId('jobs-actions').hidden = false
}
