// The transactional outbox. An effect stays in the state until a worker reports that it is complete. A worker leases an
// effect for a limited time; if the lease expires, another worker gets the effect under the same id.
import type { BytesPort, Millis } from '@coppice/protocol'
import type { WorkContext } from '../context.ts'
import { encodedSize } from '../data/encode.ts'
import type { AnyCommand, AnyQuery } from '../definition.ts'
import { TAKE, takeEffects, withoutLease } from './leases.ts'
import { CANCEL, cancelWork, listWork, PENDING, RETRY, retryWork, reviveDead, type WorkFilter } from './pending-work.ts'
import type { Outbox, Root } from '../root.ts'
import { ACKNOWLEDGMENT, nextCalls, type Settled } from './sent-calls.ts'

export const newOutbox = (): Outbox => ({ waiting: new Map(), dead: new Map() })

interface Failure {
  readonly id: string
  readonly error: string
  /** The backoff before the next attempt, or undefined to give up. */
  readonly againMs: Millis | undefined
}

const builtIn = <Input, Output>(run: (outbox: Outbox, input: Input, context: WorkContext) => Output): AnyCommand => ({
  schema: undefined,
  run: (outbox: Outbox, input: Input, context) => run(outbox, input, context as unknown as WorkContext),
})

/** The outbox commands, which are built into every machine. Applications cannot use names that start with `$`. */
export const OUTBOX_COMMANDS: Readonly<Record<string, AnyCommand>> = {
  [TAKE]: builtIn(takeEffects),
  /** Renews the leases of effects that a worker is still handling. */
  $keep: builtIn(({ waiting }, { ids, forMs }: { ids: readonly string[]; forMs: Millis }, { now }) => {
    for (const id of ids) {
      const effect = waiting.get(id)
      if (effect !== undefined) waiting.set(id, { ...effect, notBefore: now + forMs })
    }
  }),
  $done: builtIn(({ waiting, dead }, ids: readonly string[]) => {
    // After an outage, a worker that counted as lost may still report its last attempt.
    for (const id of ids) if (!waiting.delete(id) && dead.get(id)?.isLeased === true) dead.delete(id)
  }),
  $failed: builtIn(({ waiting, dead }, { id, error, againMs }: Failure, { now }) => {
    const effect = waiting.get(id)
    if (effect === undefined) return
    const failed = { ...withoutLease(effect), tries: Math.max(effect.tries - (effect.losses ?? 0), 0) + 1, error }
    if (againMs !== undefined) return void waiting.set(id, { ...failed, notBefore: now + againMs })
    waiting.delete(id)
    dead.set(id, failed)
  }),
  [ACKNOWLEDGMENT]: builtIn((outbox, settled: Settled, context) => nextCalls(outbox, settled, context)),
  /** Retries dead effects, and returns their number. */
  $revive: builtIn((outbox, ids: readonly string[] | undefined, context) =>
    count(ids ?? [...outbox.dead.keys()], (id) => reviveDead(outbox, id, context)),
  ),
  [CANCEL]: builtIn((outbox, ids: readonly string[], context) => count(ids, (id) => cancelWork(outbox, id, context))),
  [RETRY]: builtIn((outbox, ids: readonly string[], context) => count(ids, (id) => retryWork(outbox, id, context))),
}

const count = (ids: readonly string[], change: (id: string) => boolean): number => ids.filter(change).length

/** The first argument of a built-in query. */
interface Inspected {
  readonly root: Root
  readonly port: BytesPort
}

/** A page of dead effects has at most this size. A larger effect has a page of its own. */
const MAX_PAGE_BYTES = 8 * 1024 * 1024

/** Returns the page that begins at `offset`. */
function listDead({ root, port }: Inspected, offset = 0) {
  const all = Array.from(root.outbox.dead, ([id, { name, payload, tries, error }]) => ({
    id,
    name,
    payload,
    tries,
    error,
  }))
  let bytes = 0
  const end = all.findIndex(
    (each, i) => i >= offset && (bytes += encodedSize(each, port)) > MAX_PAGE_BYTES && i > offset,
  )
  return { effects: all.slice(offset, end < 0 ? undefined : end), hasMore: end >= 0 }
}

export const BUILT_IN_QUERIES: Readonly<Record<string, AnyQuery>> = {
  $dead: {
    schema: undefined,
    look: listDead,
  },
  [PENDING]: {
    schema: undefined,
    look: ({ root, port }: Inspected, filter: WorkFilter = {}, { now }) => listWork(root, filter, now, port),
  },
}
