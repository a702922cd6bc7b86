// Leases effects to workers. An attempt counts from the moment of its lease, so one that ends its worker counts too.
//
// A lost worker does not show which of its effects was at fault. They are therefore retried one at a time, and a loss
// makes an effect dead only if it ran alone. Most losses have other causes, so this holds up other effects only for a
// limited time, which doubles with each loss. An effect that reports a result gets its lost attempts back.
import { MAX_OPERATION_BYTES, type Millis } from '@coppice/protocol'
import type { WorkContext } from '../context.js'
import type { Data } from '../data/data.js'
import type { Effect, Outbox } from '../root.js'

export const TAKE = '$take'
/** The limits of one batch. A larger effect is leased alone. */
const MAX_BATCH_BYTES = 1024 * 1024
const MAX_BATCH_EFFECTS = 1_024
/** A larger payload, which earlier releases accepted, does not fit into a reply. */
const MAX_DELIVERED_BYTES = MAX_OPERATION_BYTES - 16 * 1024
/** For how long after its first loss an effect waits to run alone, and for how long it then does. */
const FIRST_ALONE_MS = 30_000
const MAX_ALONE_MS = 24 * 3_600_000
/** A worker that waits for its process to become idle asks this often whether that is still needed. */
const RECHECK_MS = 1_000

/** The reply to `$take`. The field names of the built-in commands are part of the wire protocol. */
export interface Taken {
  readonly effects: readonly {
    readonly id: string
    readonly name: string
    readonly payload: Data
    readonly tries: number
    /** How many of `tries` no longer count if this attempt reports a failure. */
    readonly losses?: number
  }[]
  /** The time until the next effect becomes available, or undefined if there is none. */
  readonly nextMs: Millis | undefined
  /** For how long the one effect must run alone. If there is none, the next effect needs a request with `isAlone`. */
  readonly aloneMs?: Millis
}

export interface Take {
  readonly names: readonly string[]
  readonly most: number
  readonly forMs: Millis
  /** The number of attempts that the worker allows. Workers before release 0.5.0 do not send it. */
  readonly tries?: number
  /** Also takes effects that are leased or backing off, because their previous worker is known to be gone. */
  readonly takesOver?: boolean
  /** Whether no other effect runs in the worker's process. Absent if the worker cannot tell, as before release 0.6.0. */
  readonly isAlone?: boolean
}

export function withoutLease(leased: Effect): Effect {
  const { isLeased: _, losses: _losses, aloneUntil: _until, ...effect } = leased
  return effect
}

/** Returns an effect whose lease or backoff is over. A lease that has ended without a report is a failed attempt. */
export const afterLease = (effect: Effect): Effect =>
  effect.isLeased === true
    ? { ...withoutLease(effect), tries: effect.tries + 1, error: 'the worker was lost before it reported a result' }
    : effect

export function takeEffects({ waiting, dead }: Outbox, take: Take, context: WorkContext): Taken {
  const { names, forMs, tries: maxTries = Infinity, takesOver = false, isAlone } = take
  const { now } = context
  const most = Math.min(take.most, MAX_BATCH_EFFECTS)
  const effects: Taken['effects'][number][] = []
  let bytes = 0
  let hasLost = false
  for (const [i, { id, at }] of context.nextEffects(names, most + 1).entries()) {
    if (i >= most || (at > now && !takesOver)) return { effects, nextMs: Math.max(at - now, 0) }
    const stored = waiting.get(id)!
    const isLost = stored.isLeased === true && !takesOver
    const effect = isLost ? afterLease(stored) : withoutLease(stored)
    const { name, payload, tries } = effect
    const size = context.sizeOf(payload)
    // A living worker renews its lease before half of it is over.
    const isAtFault = isAlone === undefined || at - forMs / 2 <= (stored.aloneUntil ?? -Infinity)
    if (size > MAX_DELIVERED_BYTES || (isLost && isAtFault && tries >= maxTries)) {
      waiting.delete(id)
      dead.set(
        id,
        isLost
          ? { ...effect, isLeased: true }
          : { ...effect, error: `a payload of ${size} bytes is too large to be delivered` },
      )
      continue
    }
    hasLost ||= isLost
    bytes += size
    if (effects.length > 0 && (hasLost || bytes > MAX_BATCH_BYTES)) return { effects, nextMs: 0 }
    const lease = { ...effect, notBefore: now + forMs, isLeased: true } as const
    if (isLost && isAlone !== undefined) {
      const losses = (stored.losses ?? 0) + 1
      const aloneMs = Math.min(FIRST_ALONE_MS * 2 ** (losses - 1), MAX_ALONE_MS)
      const runsAlone = now < at + aloneMs
      if (runsAlone && !isAlone) return { effects, nextMs: RECHECK_MS, aloneMs }
      waiting.set(id, { ...lease, losses, ...(runsAlone && { aloneUntil: now + aloneMs }) })
      return { effects: [{ id, name, payload, tries, losses }], nextMs: 0, ...(runsAlone && { aloneMs }) }
    }
    waiting.set(id, lease)
    effects.push({ id, name, payload, tries })
  }
  return { effects, nextMs: undefined }
}
