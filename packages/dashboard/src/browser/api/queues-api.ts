// The lists of queues and dead jobs that a replica sends to the page.

/** A queue, with the number of its jobs in each state. */
export interface QueueEntry {
  readonly name: string
  readonly ready: number
  readonly delayed: number
  readonly running: number
  readonly dead: number
  /** For how long the oldest ready job has waited. */
  readonly oldestReadyMs: number
}

/** A job that has used all its attempts. */
export interface DeadJobEntry {
  readonly id: string
  readonly attempts: number
  /** The message of the last failure. */
  readonly error: string
}
