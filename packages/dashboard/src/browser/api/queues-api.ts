// The messages about queues and jobs between the page and a replica.

export type JobState = 'ready' | 'delayed' | 'running' | 'dead'

/** A queue, with the number of its jobs in each state. */
export interface QueueEntry extends Readonly<Record<JobState, number>> {
  readonly name: string
  /** For how long the oldest ready job has waited. */
  readonly oldestReadyMs: number
  /** For how long the oldest attempt has run. Among very many, only the first ones are compared. */
  readonly longestRun: { readonly ms: number; readonly isLowerBound: boolean }
  readonly workers: number
  readonly isPaused: boolean
  readonly limit: { readonly running?: number; readonly rate?: { readonly max: number; readonly perMs: number } }
}

/** A job without its data. */
export interface JobEntry {
  readonly id: string
  readonly state: JobState
  /** The number of attempts so far. A delayed job that has had one is in its backoff. */
  readonly attempt: number
  /** The last failure, or ''. */
  readonly error: string
  /** The time that the job has spent in its state. */
  readonly ageMs: number
  /** The remaining delay of a delayed job. */
  readonly readyInMs: number
  /** The name of the process that runs it, or ''. */
  readonly worker: string
}

export interface WholeJob extends JobEntry {
  /** JSON, or only its start unless `isWhole`. */
  readonly data: string
  readonly isWhole: boolean
  readonly size: number
}

/**
 * A change that the page requests. A job is changed only if it is still in `state`. Without `id`, the request is for a
 * batch of the jobs that have been in that state for `olderThanMs`.
 */
export type QueueAction = { readonly queue: string } & (
  | { readonly action: 'pause' | 'resume' }
  | { readonly action: 'retry' | 'cancel'; readonly state: JobState; readonly id: string }
  | { readonly action: 'retry' | 'cancel'; readonly state: JobState; readonly olderThanMs: number }
)

/** The answer to a request for a batch. */
export interface BatchOutcome {
  readonly changed: number
  /** Whether the request must be repeated for the remaining jobs. */
  readonly more: boolean
}
