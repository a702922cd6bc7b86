// The buttons that change a queue or its jobs.
import type { BatchOutcome, JobEntry, JobState, QueueAction, QueueEntry } from '../api/queues-api.ts'
import { offer, type Action } from '../base/actions.ts'
import { byId, report } from '../base/dom.ts'
import { post, shownIn, urlOf } from '../base/requests.ts'
import { may } from '../base/rights.ts'
import { labelOfText } from '../base/value-text.ts'
import { jobs } from './queue-text.ts'

const done = byId('queue-done')

const send = (action: QueueAction, subject?: string): Promise<string | Error> =>
  post(urlOf('page/queues/change'), action, subject)
const ifWritable = <A extends Action>(actions: readonly A[]): readonly A[] => (may('write') ? actions : [])

export function clearOutcome(): void {
  report(done, '')
}

export function offerPause(cell: HTMLElement, { name: queue, isPaused }: QueueEntry, refresh: () => void): void {
  const label = labelOfText(queue)
  offer(cell, ifWritable([isPaused ? 'resume' : 'pause']), label, (action) =>
    shownIn(done, send({ queue, action }, label)).then(refresh),
  )
}

export function offerForJob(cell: HTMLElement, queue: string, { id, state }: JobEntry, refresh: () => void): void {
  const label = labelOfText(id)
  offer(cell, ifWritable(state === 'dead' ? ['retry', 'cancel'] : ['cancel']), label, async (action) => {
    if (action === 'cancel' && !confirm(`Cancel the ${state} job ${label}? It is deleted with its data.`)) return
    await shownIn(done, send({ queue, action, state, id }, label))
    refresh()
  })
}

export function offerForAll(cell: HTMLElement, queue: QueueEntry, state: JobState, refresh: () => void): void {
  const subject = `${state} jobs of ${labelOfText(queue.name)}`
  const offered = state === 'dead' ? (['retryAll', 'cancelAll'] as const) : (['cancelAll'] as const)
  offer(cell, queue[state] === 0 ? [] : ifWritable(offered), subject, async (what) => {
    const action = what === 'retryAll' ? 'retry' : 'cancel'
    const question =
      action === 'retry' ? `Run all ${subject} again?` : `Cancel all ${subject}? They are deleted with their data.`
    if (!confirm(question)) return
    await shownIn(done, changeAll(queue.name, action, state))
    refresh()
  })
}

/** A job that enters the state later is left alone, so this ends even if the retried jobs die again at once. */
async function changeAll(queue: string, action: 'retry' | 'cancel', state: JobState): Promise<string | Error> {
  const startedAt = performance.now()
  const progress = (n: number): string =>
    `${labelOfText(queue)}: ${action === 'retry' ? 'Retried' : 'Cancelled'} ${jobs(n, state)}`
  for (let total = 0; ; report(done, `${progress(total)} …`)) {
    const answer = await send({ queue, action, state, olderThanMs: Math.floor(performance.now() - startedAt) })
    if (answer instanceof Error)
      return total === 0 ? answer : new Error(`${progress(total)}, but not the rest. ${answer.message}`)
    const { changed, more } = JSON.parse(answer) as BatchOutcome
    total += changed
    if (!more) return `${progress(total)}.`
  }
}
