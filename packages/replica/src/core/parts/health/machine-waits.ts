// Tells the config servers that a core is waiting for user code (PROTOCOL 2.8, S7). A blocked core cannot say so, so its
// host runs this beside it. A core that is stuck for any other reason falls silent.
import { CURRENT_MS, Recent } from '@coppice/protocol'
import type { GroupName, Millis, NodeId } from '@coppice/protocol'
import type { ReplicaEffect } from '../../io.ts'
import { HEALTH } from '../../tuning.ts'

/** The host's view of a core that user code may block. */
export class MachineWaits {
  readonly #configServers = new Set<NodeId>()
  readonly #held = new Recent()
  #group: GroupName = ''
  /** Infinity while the core is quiescent and owes nobody an answer. */
  #reportedAt: Millis = Infinity
  /** The first call that found the current series of waits under way, or Infinity if the last series has ended. */
  #heldSince: Millis = Infinity

  /** Called when another server has sent the core a message that wakes it. */
  onWoken(now: Millis): void {
    this.#reportedAt = Math.min(this.#reportedAt, now)
  }

  onEffect(now: Millis, effect: ReplicaEffect): void {
    if (effect.kind !== 'send' || effect.message.kind !== 'report') return
    this.#configServers.add(effect.to)
    this.#group = effect.message.group
    this.#reportedAt = effect.message.rests === true ? Infinity : now
  }

  /**
   * Called regularly while the core waits. `heldMs` is the longest series of waits that has ended since the last call.
   * Waits that are short and leave the machine mostly idle are not reported.
   */
  onWaited(now: Millis, isBusy: boolean, heldMs: Millis): ReplicaEffect[] {
    const silentMs = now - this.#reportedAt
    this.#heldSince = heldMs > 0 ? Infinity : Math.min(this.#heldSince, now)
    // Silence alone is no measure of a wait, because a core under a light load reports rarely.
    this.#held.add(now, Math.max(heldMs, Math.min(silentMs, now - this.#heldSince)))
    if (silentMs < (isBusy ? 0 : HEALTH.silentMs)) return []
    const ms = Math.ceil(this.#held.over(now, CURRENT_MS).max)
    return [...this.#configServers].map((to) => ({
      kind: 'send',
      to,
      message: { kind: 'machineWaits', group: this.#group, ms },
    }))
  }
}
