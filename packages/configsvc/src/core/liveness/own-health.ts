// A config server's view of its own stalls (PROTOCOL 2.8). They prolong its timeouts (S1), and a leader that keeps
// stalling while the replicas are prompt hands over (S6).
import { OVERLOAD_STALL_MS, Recent, Stalls } from '@coppice/protocol'
import type { Millis } from '@coppice/protocol'
import { HANDOVER_PAUSE_MS, MAX_PAUSES, MAX_TIMEOUT_FACTOR, PROMPT_MS, WRITE_WEIGHT } from '../tuning.ts'

export class OwnHealth {
  readonly stalls = new Stalls()
  /** The durations of the recent durable writes. */
  readonly writes = new Recent()
  /** The last periods in which the process did not run, newest first. */
  readonly #pauses: { readonly from: Millis; readonly to: Millis }[] = []
  handedOverAt: Millis = -Infinity

  /** Records that the process has not run for the last `ms`. */
  onPause(now: Millis, ms: Millis): void {
    const from = Math.max(now - ms, this.#pauses[0]?.to ?? -Infinity)
    if (now - from > PROMPT_MS && this.#pauses.unshift({ from, to: now }) > MAX_PAUSES) this.#pauses.pop()
  }

  onWrite(now: Millis, ms: Millis): void {
    this.writes.add(now, ms)
    this.stalls.onWrite(now, ms)
    this.stalls.recent.add(now, ms * WRITE_WEIGHT)
  }

  /** For how long the process has not run since `at`, and so could not receive messages. */
  pausedSince(at: Millis): Millis {
    let ms = 0
    for (const { from, to } of this.#pauses) {
      if (to <= at) break
      ms += to - Math.max(from, at)
    }
    return ms
  }

  /** S1: how long this server waits for other config servers from `since` on. */
  timeoutMs(baseMs: Millis, since: Millis, isOverload: boolean): Millis {
    return Math.min(MAX_TIMEOUT_FACTOR * baseMs, isOverload ? Infinity : baseMs + this.pausedSince(since))
  }

  shouldHandOver(now: Millis): boolean {
    const isSick = (this.stalls.recent.typical(now)?.ms ?? 0) >= OVERLOAD_STALL_MS
    return isSick && now - this.handedOverAt >= HANDOVER_PAUSE_MS
  }
}

/** The input for a health check that was `lateMs` late. A prompt check is not worth a step of the core. */
export function delayReport(
  sleptMs: Millis,
  lateMs: Millis,
): { kind: 'slept'; sleptMs: Millis; lateMs: Millis } | undefined {
  return lateMs > PROMPT_MS ? { kind: 'slept', sleptMs, lateMs } : undefined
}
