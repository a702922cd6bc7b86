// Follows a key of the store and keeps its copy up to date, through network failures and restores.
import type { Connection } from './connection.js'
import { codeOf } from './copies-error.js'
import type { CopyEntry } from './copy-entry.js'
import { latestOf } from './copy-state.js'
import type { CallOptions, CallSignal } from './merge-store.js'
import type { SyncOutcome } from './outcomes.js'
import type { CopyPorts } from './ports.js'

/** The delay before the store is tried again after a failure. */
const RETRY_MS = 1_000
/** How often the abort signal is checked while waiting to retry, in ms. */
const CHECK_MS = 100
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
  readonly connection: Connection
  readonly ports: CopyPorts
  pull(entry: CopyEntry, call: CallOptions): Promise<SyncOutcome>
}

/** Yields the present view, and then the view after each pull that changes it or finds a restored store. */
export async function* follow(
  { connection, ports, pull }: Following,
  entry: CopyEntry,
  signal: CallSignal | undefined,
): AsyncGenerator<unknown, void, undefined> {
  const snapshot = () => ({ type: entry.type, value: latestOf(entry.state).value, isLost: entry.state.base.isLost })
  let shown = snapshot()
  yield shown.type.view(shown.value)
  const isAborted = (): boolean => signal?.aborted === true
  while (!isAborted()) {
    const { generation } = connection
    try {
      for await (const { version } of connection.kv.bytes.watch(entry.kind.key, { exact: true, signal })) {
        // Versions are compared only for equality, because they can decrease after a restore.
        if (version !== undefined && version === entry.state.base.version) continue
        await pull(entry, { signal })
        const now = snapshot()
        if (now.type.name === shown.type.name && now.isLost === shown.isLost && now.type.equals(now.value, shown.value))
          continue
        shown = now
        yield now.type.view(now.value)
      }
    } catch (error) {
      if (isAborted()) return
      if (!(await connection.recover(error, generation)) && FINAL.has(codeOf(error))) throw error
    }
    await pause(ports, isAborted)
  }
}

/**
 * Waits for RETRY_MS or until the signal aborts. It polls instead of adding a listener, because many copies can share
 * one signal, and Node warns of a leak at the eleventh listener.
 */
async function pause(ports: CopyPorts, isAborted: () => boolean): Promise<void> {
  for (let waited = 0; waited < RETRY_MS && !isAborted(); waited += CHECK_MS)
    await new Promise<void>((resolve) => void ports.after(CHECK_MS, resolve))
}
