// Reports the views of a copy, and keeps the copy up to date with the store through network failures and restores.
import { whenAborted } from '@coppice/protocol/internal/calls'
import type { Connection } from '../store/connection.ts'
import { codeOf } from '../copies-error.ts'
import type { CopyEntry } from './copy-entry.ts'
import { latestOf } from './copy-state.ts'
import { Call, checkedSignal } from '../store/call.ts'
import type { CallOptions, CallSignal } from '../store/merge-store.ts'
import type { SyncOutcome } from '../sync/outcomes.ts'
import type { CopyPorts } from '../ports.ts'
import type { WorkspaceState } from '../storage/workspace-state.ts'

/** The delay before the store is tried again after a failure. */
const RETRY_MS = 1_000
/** Errors that no retry can fix: the store's permanent errors, and those of the caller or the copy. */
const FINAL = new Set([
  'CLOSED',
  'WRONG_CLUSTER',
  'PROTOCOL_VERSION',
  'UNAUTHORIZED',
  'NOT_FOUND',
  'ABORTED',
  'INVALID_ARGUMENT',
  'INVALID_VALUE',
  'DAMAGED',
])

interface Following {
  readonly state: WorkspaceState
  readonly connection: Connection
  readonly ports: CopyPorts
  /** Aborts when the workspace begins to close. */
  readonly closing: CallSignal
  pull(entry: CopyEntry, options: CallOptions): Promise<SyncOutcome>
}

/**
 * Yields the present view, and then the newest view whenever the copy differs from the view that was yielded last. It
 * observes the copy and not the store, so the cause of a change does not matter.
 */
export function follow(
  following: Following,
  entry: CopyEntry,
  signal: CallSignal | undefined,
): AsyncGenerator<unknown, void, undefined> {
  // A drain waits for the body of a `for await` loop. A program that calls `next` by hand may never come back.
  let isLoop = false
  const views = viewsOf(following, entry, signal, () => (isLoop ? following.connection.joinDrain() : undefined))
  return Object.assign(views, { [Symbol.asyncIterator]: () => ((isLoop = true), views) })
}

async function* viewsOf(
  following: Following,
  entry: CopyEntry,
  signal: CallSignal | undefined,
  enterBody: () => (() => void) | undefined,
): AsyncGenerator<unknown, void, undefined> {
  const snapshot = () => ({ type: entry.type, value: latestOf(entry.state).value, isLost: entry.state.base.isLost })
  let shown: ReturnType<typeof snapshot> | undefined
  let wake = (): void => undefined
  let isPulling = false
  let failure: { readonly error: unknown } | undefined
  const stop = new StopSignal()
  const pulls = pullOnChange(following, entry, stop)
  const draining = new StopSignal()
  const ends = [checkedSignal(signal), following.closing, draining]
  const subscriptions = ends.map((end) => whenAborted(end, () => (stop.abort(), wake())))
  subscriptions.push(following.connection.onDrain(() => draining.abort()))
  let leaveBody: (() => void) | undefined
  const stopObserving = following.state.observe(entry, () => wake())
  try {
    do {
      const now = snapshot()
      if (
        now.type.name !== shown?.type.name ||
        now.isLost !== shown.isLost ||
        !now.type.equals(now.value, shown.value)
      ) {
        shown = now
        leaveBody = enterBody()
        yield now.type.view(now.value)
        leaveBody?.()
        continue
      }
      if (failure !== undefined) throw failure.error
      // A pull starts only while the consumer is waiting, so a slow consumer does not cause a pull per change.
      if (!isPulling) {
        isPulling = true
        void pulls
          .next()
          .catch((error: unknown) => (failure = { error }))
          .then(() => ((isPulling = false), wake()))
      }
      await new Promise<void>((resolve) => (wake = resolve))
    } while (!ends.some((end) => end?.aborted))
  } finally {
    leaveBody?.()
    for (const stopListening of subscriptions) stopListening()
    stopObserving()
    stop.abort()
    // A pull in flight ends by the signal. Otherwise the generator is suspended, and must be resumed to close its watch.
    if (!isPulling) await pulls.return()
  }
}

/** Pulls whenever the key changes in the store, and yields after each pull. Throws only errors that no retry can fix. */
async function* pullOnChange(
  { connection, ports, pull }: Following,
  entry: CopyEntry,
  signal: CallSignal,
): AsyncGenerator<void, void, undefined> {
  const isAborted = (): boolean => signal.aborted
  while (!isAborted()) {
    const { generation } = connection
    try {
      for await (const { version } of await connection.watch(entry.kind.key, new Call(ports, { signal }))) {
        // Versions are compared only for equality, because they can decrease after a restore.
        if (version !== undefined && version === entry.state.base.version) continue
        await pull(entry, { signal })
        if (isAborted()) return
        yield
      }
    } catch (error) {
      if (isAborted()) return
      if (!(await connection.recover(error, generation)) && FINAL.has(codeOf(error))) throw error
    }
    if (!isAborted()) await pause(ports, signal)
  }
}

/** Waits for RETRY_MS or until the signal aborts. */
function pause(ports: CopyPorts, signal: CallSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => (cancelTimer(), stopListening(), resolve())
    const cancelTimer = ports.after(RETRY_MS, end)
    const stopListening = whenAborted(signal, end)
  })
}

/** A signal that its owner aborts. This folder cannot use AbortController, which belongs to the platform. */
export class StopSignal implements CallSignal {
  aborted = false
  readonly #listeners = new Set<() => void>()

  addEventListener(_: 'abort', listener: () => void): void {
    this.#listeners.add(listener)
  }

  removeEventListener(_: 'abort', listener: () => void): void {
    this.#listeners.delete(listener)
  }

  abort(): void {
    if (this.aborted) return
    this.aborted = true
    for (const listener of this.#listeners) listener()
  }
}
