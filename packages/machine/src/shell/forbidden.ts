// The error for nondeterministic calls, and the record of which user code is running.
import type { GuardScope } from '../core/ports.js'

/** A command or a query used something that differs between replicas, such as `Date.now()`. */
export class ForbiddenError extends Error {
  override readonly name = 'ForbiddenError'
  readonly code = 'FORBIDDEN'
}

/** `scope` is undefined outside user code. */
export const running: { scope: GuardScope | undefined } = { scope: undefined }

/** Returns a replacement for the function `name` that always throws. Replies in old logs hold this sentence. */
export const forbidden =
  (name: string, advice: string, legacyAdvice = advice) =>
  (): never => {
    const user = running.scope?.name ?? 'a command'
    const error = new ForbiddenError(
      `${user} uses ${name}, which is not the same at every replica: ${running.scope?.isLegacy === true ? legacyAdvice : advice}`,
    )
    if (running.scope !== undefined) running.scope.forbidden ??= error
    throw error
  }
