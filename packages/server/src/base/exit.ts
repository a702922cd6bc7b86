// Exit codes, and the one place where a failure becomes one.
import { CoppiceError, withoutSecrets } from '@coppice/protocol'
import { forReader } from '@coppice/protocol/internal/helpers'
import { commandTarget } from './printed-command.ts'
import { jsonText } from './terminal.ts'

/** Exit codes of the command. */
export const EXIT = {
  ok: 0,
  error: 1,
  usage: 2,
  notFound: 3,
  /** A comparison failed, a lock is held by another client or was lost, or a history is not linearizable. */
  conditionNotMet: 4,
  noQuorum: 5,
  outcomeUnknown: 6,
  /** The cluster is secured, and the access token is missing, has expired, or does not allow the operation. */
  auth: 7,
  /** An import, export or undo skipped some items, which the output lists by name. */
  incomplete: 8,
  interrupted: 130,
} as const

/** An expected failure. The process prints its message, without a stack trace, and exits with `exitCode`. */
export class ExitError extends Error {
  override readonly name = 'ExitError'
  readonly exitCode: number
  constructor(exitCode: number, message: string) {
    super(message)
    this.exitCode = exitCode
  }
}

/** The exit code of a failure. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof ExitError) return error.exitCode
  if (isAbort(error)) return EXIT.interrupted
  if ((error as { code?: unknown } | undefined)?.code === 'STORE_IN_USE') return EXIT.conditionNotMet
  if (!(error instanceof CoppiceError)) return EXIT.error
  switch (error.code) {
    case 'ABORTED':
      return EXIT.interrupted
    case 'UNAUTHORIZED':
      return EXIT.auth
    case 'NOT_FOUND':
      return EXIT.notFound
    case 'FENCED':
    case 'LOCK_BUSY':
    case 'LOCK_LOST':
    case 'SESSION_ENDED':
    case 'IDEMPOTENCY_CONFLICT':
    case 'CONFLICT':
      return EXIT.conditionNotMet
    case 'INVALID_ARGUMENT':
    case 'TOO_LARGE':
      return EXIT.usage
    case 'TIMEOUT':
    case 'UNAVAILABLE':
    case 'SESSION_EXPIRED':
      return error.outcome === 'unknown' ? EXIT.outcomeUnknown : EXIT.noQuorum
    default:
      return error.outcome === 'unknown' ? EXIT.outcomeUnknown : EXIT.error
  }
}

/** Recognises the error that Node's functions throw when their signal is aborted. */
function isAbort(error: unknown): boolean {
  return error instanceof Error && error.name === 'AbortError'
}

/**
 * The message for a failure: plain text for an expected error, the stack trace for a bug. Secrets that were typed in
 * the wrong place are removed.
 */
export function messageOf(error: unknown): string {
  return forReader(commandTarget(), withoutSecrets(describeError(error)))
}

function describeError(error: unknown): string {
  if (error instanceof CoppiceError) {
    const outcome = error.outcome === 'unknown' ? ' (it may or may not have taken effect)' : ''
    return `${error.message}${outcome}`
  }
  if (isAbort(error)) return 'interrupted'
  if (!(error instanceof Error)) return String(error)
  const expected =
    error instanceof ExitError || error.name === 'StartupError' || error instanceof RangeError || 'errno' in error
  return expected ? error.message : (error.stack ?? error.message)
}

/** The failure as `-o json` prints it, one line on stderr. */
export function failureJson(error: unknown, warnings: readonly string[] = []): string {
  const others = warnings.length === 0 ? {} : { warnings }
  const message = messageOf(error)
  const exitCode = exitCodeOf(error)
  if (!(error instanceof CoppiceError)) return jsonText({ error: { message, exitCode }, ...others })
  const { code, outcome, retryable, attempts, epoch, requestId } = error
  return jsonText({ error: { message, exitCode, code, outcome, retryable, attempts, epoch, requestId }, ...others })
}
