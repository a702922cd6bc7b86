// Leases effects to workers. An attempt counts from the moment of its lease, so one that ends its worker counts too.
//
// A lost worker does not show which of its effects was at fault, and mostly none was. After its first loss, an effect is
// therefore retried like any other. After further losses, it runs alone in a process, and a loss makes an effect dead only
// if it ran alone. One process at a time does this, for a limited time that doubles with each loss, and the others go on
// with the other effects. An effect that reports a result gets its lost attempts back.
import { MAX_OPERATION_BYTES, type Millis } from '@coppice/protocol'
import type { WorkContext } from '../context.ts'
import type { Data } from '../data/data.ts'
import type { Effect, Outbox } from '../root.ts'
import type { Due } from './work-index.ts'

export const TAKE = '$take'
/** The limits of one batch. A larger effect is leased alone. */
const MAX_BATCH_BYTES = 1024 * 1024
const MAX_BATCH_EFFECTS = 1_024
/** A larger payload, which earlier releases accepted, does not fit into a reply. */
const MAX_DELIVERED_BYTES = MAX_OPERATION_BYTES - 16 * 1024
/** For how long after its second loss an effect waits to run alone, and for how long it then does. */
const FIRST_ALONE_MS = 30_000
const MAX_ALONE_MS = 24 * 3_600_000
/** A worker that waits for its process to become idle asks this often whether that is still needed. */
const RECHECK_MS = 1_000
/** Another process may isolate the effects if that worker has not asked for this long. */
const RESERVED_MS = 3 * RECHECK_MS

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
  /** The number of attempts that the worker allows. Stored entries may lack it. */
  readonly tries?: number
  /** Also takes effects that are leased or backing off, because their previous worker is known to be gone. */
  readonly takesOver?: boolean
  /** Whether no other effect runs in the worker's process. Absent if the worker cannot tell. */
  readonly isAlone?: boolean
  /** Identifies the worker's process. Workers without it count as one process. */
  readonly process?: number
  /** Whether no handler runs in the worker's process, although others may start. */
  readonly isIdle?: boolean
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

export function takeEffects(outbox: Outbox, take: Take, context: WorkContext): Taken {
  const { waiting, dead } = outbox
  const { names, forMs, tries: maxTries = Infinity, takesOver = false, isAlone, process = 0 } = take
  const { now } = context
  const most = Math.min(take.most, MAX_BATCH_EFFECTS)
  const effects: Taken['effects'][number][] = []
  const busyUntil = isolatesElsewhereUntil(outbox, take, now)
  if (busyUntil === undefined && outbox.isolation !== undefined) delete outbox.isolation
  let bytes = 0
  let examined = 0
  let isSingle = false
  /** When to look again at the effects that are left to the isolating process. */
  let skippedUntil = Infinity
  for (const { id, at } of effectsInOrder(context, names, most + 1)) {
    if (examined >= most || (at > now && !takesOver))
      return { effects, nextMs: Math.max(Math.min(at, skippedUntil) - now, 0) }
    const stored = waiting.get(id)!
    const isLost = stored.isLeased === true && !takesOver
    const effect = isLost ? afterLease(stored) : withoutLease(stored)
    const { name, payload, tries } = effect
    // A living worker renews its lease before half of it is over.
    const isAtFault = isAlone === undefined || at - forMs / 2 <= (stored.aloneUntil ?? -Infinity)
    const isExhausted = isLost && isAtFault && tries >= maxTries
    const losses = isLost && isAlone !== undefined ? (stored.losses ?? 0) + 1 : 0
    const aloneMs = Math.min(FIRST_ALONE_MS * 2 ** (losses - 2), MAX_ALONE_MS)
    const runsAlone = losses >= 2 && now < at + aloneMs && !isExhausted
    if (runsAlone && busyUntil !== undefined) {
      skippedUntil = Math.min(skippedUntil, busyUntil, at + aloneMs)
      continue
    }
    examined++
    const size = context.sizeOf(payload)
    if (size > MAX_DELIVERED_BYTES || isExhausted) {
      waiting.delete(id)
      dead.set(
        id,
        isLost
          ? { ...effect, isLeased: true }
          : { ...effect, error: `a payload of ${size} bytes is too large to be delivered` },
      )
      continue
    }
    // A worker that cannot run an effect alone gets the lost ones singly, which spreads them over the workers.
    isSingle ||= runsAlone || (isLost && isAlone === undefined)
    bytes += size
    if (effects.length > 0 && (isSingle || bytes > MAX_BATCH_BYTES)) return { effects, nextMs: 0 }
    if (runsAlone && !isAlone) {
      outbox.isolation = { process, until: now + RESERVED_MS, isRunning: false }
      return { effects, nextMs: RECHECK_MS, aloneMs }
    }
    const lost = losses === 0 ? {} : { losses }
    const lease = { ...effect, ...lost, notBefore: now + forMs, isLeased: true } as const
    waiting.set(id, runsAlone ? { ...lease, aloneUntil: now + aloneMs } : lease)
    effects.push({ id, name, payload, tries, ...lost })
    if (runsAlone) {
      outbox.isolation = { process, until: now + forMs, isRunning: true }
      return { effects, nextMs: 0, aloneMs }
    }
  }
  return { effects, nextMs: skippedUntil === Infinity ? undefined : skippedUntil - now }
}

/** Returns until when another process isolates the effects. An idle process replaces one that still has to become idle. */
function isolatesElsewhereUntil({ isolation }: Outbox, take: Take, now: Millis): Millis | undefined {
  if (isolation === undefined || isolation.until <= now || isolation.process === (take.process ?? 0)) return undefined
  const isIdle = take.isIdle ?? take.isAlone
  return isIdle === true && !isolation.isRunning ? undefined : isolation.until
}

/** Yields the effects with these names, those that are due first. Most callers need no more than `count`. */
function* effectsInOrder(context: WorkContext, names: readonly string[], count: number): Generator<Due> {
  for (let from = 0, to = count; ; from = to, to *= 2) {
    const next = context.nextEffects(names, to)
    yield* next.slice(from)
    if (next.length < to) return
  }
}
