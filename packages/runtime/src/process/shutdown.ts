// SIGTERM and SIGINT stop a server gracefully, within a deadline. A second signal ends the process immediately.
import { monotonicMs, setTimeout } from './time/timers.ts'

/** The signals that stop a server. */
export type ShutdownSignal = 'SIGTERM' | 'SIGINT'

/** The options of a graceful shutdown. */
export interface ShutdownOptions {
  /** The process exits after this long even if `stop` has not finished. Default: 10 s. */
  readonly deadlineMs?: number
  /**
   * A second signal within this many ms of the first is ignored; a later one exits the process immediately. The delay
   * is needed because under npm one Ctrl-C arrives twice, from the terminal and from npm. Default: 1 s.
   */
  readonly echoMs?: number
  /** Ends the process; replaced in tests. */
  readonly exit?: (code: number) => void
}

const DEADLINE_MS = 10_000
const ECHO_MS = 1_000
const EXIT_FAILED = 1
const EXIT_INTERRUPTED = 130

/**
 * Runs `stop` at the first SIGTERM or SIGINT. The process exits with 0 when `stop` has finished, and with 1 when `stop`
 * fails or times out. Returns a function that removes the signal handlers.
 */
export function onShutdownSignals(
  stop: (signal: ShutdownSignal) => Promise<void>,
  options: ShutdownOptions = {},
): () => void {
  const { deadlineMs = DEADLINE_MS, echoMs = ECHO_MS, exit = (code) => process.exit(code) } = options
  let stoppingSince: number | undefined
  const onSignal = (signal: ShutdownSignal): void => {
    if (stoppingSince !== undefined) {
      if (monotonicMs() - stoppingSince >= echoMs) exit(EXIT_INTERRUPTED)
      return
    }
    stoppingSince = monotonicMs()
    setTimeout(() => exit(EXIT_FAILED), deadlineMs).unref()
    stop(signal).then(
      () => exit(0),
      (error: unknown) => {
        process.stderr.write(`stopping failed: ${error instanceof Error ? error.message : String(error)}\n`)
        exit(EXIT_FAILED)
      },
    )
  }
  process.on('SIGTERM', onSignal)
  process.on('SIGINT', onSignal)
  return () => {
    process.off('SIGTERM', onSignal)
    process.off('SIGINT', onSignal)
  }
}
