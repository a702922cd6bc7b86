// The view of one job, with its data and its last error.
import type { WholeJob } from '../api/queues-api.ts'
import { byId, report, say, showFacts } from '../base/dom.ts'
import { get, isRefusal, poller } from '../base/requests.ts'
import { bytes, count } from '../base/text.ts'
import { indented, labelOfText, proseOf } from '../base/value-text.ts'
import { TABLE_POLL_MS } from '../lists/table.ts'
import { offerForJob } from './changes.ts'
import { linkToQueue, stateOf } from './queue-text.ts'

const problem = byId('job-problem')
let queue = ''
let id = ''

const refresh = poller(problem, TABLE_POLL_MS, async (current) => {
  const job = await current(get<WholeJob | null>('page/queues/jobs', { queue, id })).catch((error: unknown) => {
    if (isRefusal(error)) showNote('')
    throw error
  })
  if (job === null) showNote('This job does not exist. It may have been completed or cancelled.')
  else show(job)
})

export function openJob(ofQueue: string, jobId: string): void {
  queue = ofQueue
  id = jobId
  const link = byId<HTMLAnchorElement>('job-queue')
  link.href = linkToQueue(queue)
  say(link, labelOfText(queue))
  say(byId('job-id'), labelOfText(id))
  report(problem, '')
  showNote('Loading …')
  refresh()
}

/** Shows the note in place of the job. */
function showNote(note: string): void {
  say(byId('job-note'), note)
  byId('job-content').hidden = true
  byId('job-actions').hidden = true
}

function show(job: WholeJob): void {
  const { state, attempt, readyInMs, worker, error, data, size } = job
  const facts: [string, string][] = [
    ['State', stateOf(job)],
    ['Attempts', count(attempt)],
  ]
  if (state === 'delayed') facts.push(['Due', new Date(Date.now() + readyInMs).toLocaleString()])
  if (state === 'running') facts.push(['Worker', labelOfText(worker)])
  showFacts(byId('job-facts'), [...facts, ['Size', bytes(size)]])
  byId('job-failure').hidden = error === ''
  say(byId('job-error'), proseOf(error))
  say(byId('job-data-title'), job.isWhole ? 'Data' : 'The start of its data')
  say(byId('job-data'), proseOf(job.isWhole ? indented(data) : data))
  offerForJob(byId('job-actions'), queue, job, refresh)
  say(byId('job-note'), '')
  byId('job-content').hidden = false
  byId('job-actions').hidden = false
}
