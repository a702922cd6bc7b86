// How the recipes wait: for a change in the store, and between two attempts. Also how they report giving up.
import { backoffMs, CoppiceError, whenAborted, type AbortSignalLike, type Change } from '@coppice/protocol'
import { callName, type ClerkLike, type WatchFilter } from '@coppice/clerk/core'
import { pause } from '../calls/budget.ts'

const FIRST_RETRY_MS = 100
const MAX_RETRY_MS = 5_000

/** Waits after `failures` earlier failures. The jitter spreads the clients that have failed together. */
export function backOff(clerk: ClerkLike, failures: number, signal: AbortSignalLike | undefined): Promise<void> {
  return pause(clerk, undefined, backoffMs(failures, FIRST_RETRY_MS, MAX_RETRY_MS, clerk.random), signal, 'retry')
}

/** Resolves at the first change that `isWanted` accepts, or when a signal is aborted. Rejects if the watch ends. */
export function nextChange(
  clerk: ClerkLike,
  filter: WatchFilter,
  signals: readonly (AbortSignalLike | undefined)[],
  isWanted: (change: Change) => boolean,
): Promise<void> {
  const stops: (() => void)[] = []
  return new Promise<void>((resolve, reject) => {
    if (signals.some((signal) => signal?.aborted === true)) return resolve()
    const changes = (batch: readonly Change[]): void => {
      for (const change of batch) {
        watch.consumed(change.size)
        if (isWanted(change)) resolve()
      }
    }
    const watch = clerk.watch({ ...filter, topicsOnly: true }, { changes, end: reject })
    stops.push(() => watch.close(), ...signals.map((signal) => whenAborted(signal, resolve)))
  }).finally(() => stops.forEach((stop) => stop()))
}

/** Reports the error that has ended a recipe in the background, where no caller would see it. */
export function warnOfEnd(clerk: ClerkLike, recipe: string, key: string, error: Error): void {
  if (error instanceof CoppiceError && error.code === 'CLOSED') return
  clerk.diagnostics?.warn(`${callName(recipe, key)} has ended: ${error.message}`)
}
