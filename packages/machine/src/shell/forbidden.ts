// The error for nondeterministic calls, and the record of which user code is running.
import { recognizeAllCopies } from '@coppice/protocol'
import type { GuardScope, Sources } from '../core/ports.ts'

/** A command or a query used something that differs between replicas, such as `setTimeout`. */
export class ForbiddenError extends Error {
  static {
    recognizeAllCopies(this, 'ForbiddenError')
  }

  override readonly name = 'ForbiddenError'
  readonly code = 'FORBIDDEN'
}

/** The advice for code that reads a clock. */
export const TIME = 'use context.now, the time of the log'

/** The user code that is running now. `scope` is undefined outside user code. */
export const running: { scope: GuardScope | undefined } = { scope: undefined }

/**
 * Returns a function that replaces the global function `name` and always throws. Do not reword the message: replies to
 * old log entries contain it.
 */
export const forbidden =
  (name: string, advice: string, legacyAdvice = advice) =>
  (): never => {
    const user = running.scope?.name ?? 'a command'
    const error = new ForbiddenError(
      `${user} uses ${name}, which is not the same at every replica: ${running.scope?.rules.hasStrictGuard === false ? legacyAdvice : advice}`,
    )
    if (running.scope !== undefined) {
      running.scope.forbidden ??= error
      running.scope.forbiddenName ??= name
    }
    throw error
  }

/** Like `forbidden`, but the function returns `read(sources)` where the running code has a clock and a generator. */
export function sourced<T>(name: string, advice: string, read: (sources: Sources) => T): () => T {
  const refuse = forbidden(name, advice)
  return () => (running.scope?.sources === undefined ? refuse() : read(running.scope.sources))
}
