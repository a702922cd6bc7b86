// Keeps a server from being made a member automatically for a while (PROTOCOL 2.8, S5). Without probation, a partly
// broken server would be added and removed indefinitely. Like all of the leader's observations, it is not stored.
import { assert, backoffMs, CURRENT_MS } from '@coppice/protocol'
import type { Millis, NodeId } from '@coppice/protocol'
import { DISPLACING_PROBATION, MARGIN, PROBATION, SLOW_PROBATION } from '../tuning.ts'

/** A server that `failed` to join only has to wait. One that was removed must keep pace for its whole period. */
export type Fault = 'failed' | 'silent' | 'stuck' | 'slow'

interface Term {
  readonly fault: Fault
  readonly since: Millis
  readonly times: number
  readonly forMs: Millis
  /** The end of the probation. It is Infinity while the server has yet to show that it keeps pace. */
  until: Millis
  /** The time since which the server has kept pace. */
  keptPaceSince: Millis
}

/** The failures of a server while it was a member. */
interface Failures {
  readonly times: number
  /** How long the server must run before it may displace a healthy member. */
  readonly forMs: Millis
  /** The end of that period, unless the server fails again. */
  until: Millis
}

export class Probation {
  readonly #termById = new Map<NodeId, Term>()
  /** The last term for lag, and the last one for another fault. Each kind counts its own relapses. */
  readonly #lastByKind = { slow: new Map<NodeId, Term>(), other: new Map<NodeId, Term>() }
  readonly #failuresById = new Map<NodeId, Failures>()

  add(now: Millis, id: NodeId, fault: Fault): void {
    const [before, cleanMs] = [this.#termById.get(id), now - this.until(id)]
    const wasJustSlow = before?.fault === 'slow' && cleanMs >= 0 && cleanMs < MARGIN * PROBATION.longestMs
    if (wasJustSlow && fault !== 'stuck') fault = 'slow'
    const { firstMs, longestMs } = fault === 'slow' ? SLOW_PROBATION : PROBATION
    if (before !== undefined) before.until = Math.min(before.until, now)
    const lastById = this.#lastByKind[fault === 'slow' ? 'slow' : 'other']
    const times = timesInARow(now, lastById.get(id), longestMs)
    const forMs = backoffMs(times - 1, firstMs, longestMs)
    const until = fault === 'failed' ? now + forMs : Infinity
    const term = { fault, since: now, times, forMs, until, keptPaceSince: Infinity }
    this.#termById.set(id, term)
    lastById.set(id, term)
  }

  /** The time from which `id` may be used again. It is Infinity while the server has yet to show that it keeps pace. */
  until(id: NodeId): Millis {
    return this.#termById.get(id)?.until ?? -Infinity
  }

  /** Records that a member was removed for a fault of any kind. The first one may have been a reboot, and has no penalty. */
  addFailure(now: Millis, id: NodeId): void {
    const { firstMs, longestMs } = DISPLACING_PROBATION
    const times = timesInARow(now, this.#failuresById.get(id), longestMs)
    const forMs = times === 1 ? 0 : backoffMs(times - 2, firstMs, longestMs)
    this.#failuresById.set(id, { times, forMs, until: now + forMs })
  }

  /** The time from which `id` may take the place of a healthy member. For a vacant place, `until` applies. */
  displacesFrom(id: NodeId): Millis {
    return Math.max(this.until(id), this.#failuresById.get(id)?.until ?? -Infinity)
  }

  /** Whether `id` has failed repeatedly, and has not run for its period since. */
  keepsFailing(now: Millis, id: NodeId): boolean {
    return now < (this.#failuresById.get(id)?.until ?? -Infinity)
  }

  /** Starts the period before `displacesFrom` again for each server that is down or hangs. */
  observeOutages(now: Millis, isInterrupted: (id: NodeId) => boolean): void {
    for (const [id, failures] of this.#failuresById)
      if (now < failures.until && isInterrupted(id)) failures.until = now + failures.forMs
  }

  forgetFailures(): void {
    this.#failuresById.clear()
  }

  /** The time until which the place of a watched server is kept, because it has far less to copy than a spare. */
  placeKeptUntil(id: NodeId): Millis {
    const term = this.#termById.get(id)
    const isKept = term?.fault === 'silent' && term.times === 1 && term.until === Infinity
    return isKept ? term.since + CURRENT_MS : -Infinity
  }

  /** The servers that have yet to show that they keep pace. */
  get watched(): { readonly id: NodeId; readonly fault: Fault }[] {
    return [...this.#termById].flatMap(([id, { fault, until }]) => (until === Infinity ? [{ id, fault }] : []))
  }

  /** Records whether a watched server keeps pace now, and ends its probation once it has done so for long enough. */
  observe(now: Millis, id: NodeId, keepsPace: boolean, mayEnd: boolean): void {
    const term = this.#termById.get(id)!
    term.keptPaceSince = keepsPace ? Math.min(term.keptPaceSince, now) : Infinity
    if (mayEnd && now - term.keptPaceSince >= term.forMs) this.end(now, id)
  }

  /** Forgets the faults of an earlier store with this id. */
  forget(id: NodeId): void {
    for (const byId of [this.#termById, this.#failuresById, ...Object.values(this.#lastByKind)]) byId.delete(id)
  }

  /** Ends the probation of a watched server. */
  end(now: Millis, id: NodeId): void {
    const term = this.#termById.get(id)
    assert(term?.until === Infinity, 'a probation ends once')
    term.until = now
  }
}

/** Counts a fault as a relapse if the period of the last one has ended only recently. */
function timesInARow(now: Millis, last: Term | Failures | undefined, longestMs: Millis): number {
  return last !== undefined && now - last.until < MARGIN * longestMs ? last.times + 1 : 1
}
