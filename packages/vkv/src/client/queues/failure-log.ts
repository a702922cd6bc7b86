// Tells the application of a worker's failed and lost attempts: through its `onError`, or else as warnings.
import { onOneLine } from '@coppice/protocol'
import { callName, inContext, type ClerkLike } from '@coppice/clerk/core'
import { errorText } from './error-text.ts'
import type { FailedJob } from './job.ts'

export type OnError<T = unknown> = (error: unknown, job: FailedJob<T>) => unknown

export class FailureLog {
  /** `what` continues the sentence "job ID …". `text` is the error's, if the caller has it. */
  readonly tell: (error: unknown, job: FailedJob, what: string, text?: string) => void
  readonly #clerk: ClerkLike
  readonly #queue: string

  constructor(clerk: ClerkLike, queue: string, onError: OnError | undefined) {
    this.#clerk = clerk
    this.#queue = queue
    this.tell = inContext(clerk, (error, job, what, text) => {
      const warn = (): void => this.warn(`${callName('job', job.id)} ${what}`, error, text)
      if (onError === undefined) return warn()
      Promise.try(onError, error, job).catch((own: unknown) => {
        warn()
        this.warn('onError has failed', own)
      })
    })
  }

  warn(what: string, error: unknown, text = errorText(error)): void {
    const line = text.replaceAll(/\n */g, ' ')
    this.#clerk.diagnostics?.warn(onOneLine(`${callName('work', this.#queue)}: ${what}: ${line}`))
  }
}
