// Skips time in an embedded cluster. The servers' own timers keep real time, so no lease ends and no failover follows.
// Only the log's time, the servers' wall clock and the clocks by which clients judge their locks and caches move.
import { CoppiceError, Deadline, type Clock, type Index, type Millis, type NodeId } from '@coppice/protocol'
import { nextTurn, sleep, systemClock, wallMs } from '@coppice/runtime'
import type { Server } from './server.ts'

/** A commit in memory takes a few turns of the event loop. A longer wait polls with a timer. */
const QUICK_TURNS = 20

/** A primary that has committed and applied all its entries. */
export interface IdlePrimary {
  readonly id: NodeId
  readonly nextIndex: Index
}

export class SkippedTime {
  #serversMs: Millis = 0
  /** Invariant: at least `#serversMs`, so that a holder gives up before the store lets it expire. */
  #clientsMs: Millis = 0
  readonly #jumpListeners = new Set<() => void>()

  readonly wallMs = (): Millis => wallMs() + this.#serversMs

  /** To a client, skipped time looks like a pause of its host: holders count it, and the timeouts of calls do not. */
  readonly clientClock: Clock = clockAheadBy(() => this.#clientsMs, this.#jumpListeners)

  /**
   * Stops at each time at which a state machine is due, so that a timer can set the next one. `groups` lists the
   * replicas of each group. `check` throws if the skip must end. Returns the primary of each group.
   */
  async skip(
    ms: Millis,
    groups: readonly (readonly Server[])[],
    timeoutMs: Millis,
    check: () => void,
  ): Promise<IdlePrimary[]> {
    const reach = (targets: readonly Millis[]) => idleTimesAt(targets, groups, timeoutMs, check)
    let times = await reach(groups.map(() => 0))
    this.#clientsMs += ms
    let leftMs = ms
    let targets: Millis[] = []
    try {
      while (leftMs > 0 || times.some(({ dueMs }, i) => dueMs <= targets[i]!)) {
        const stepMs = Math.max(0, Math.min(leftMs, ...times.map(({ dueMs, nowMs }) => Math.ceil(dueMs - nowMs))))
        if (leftMs > 0) targets = times.map(({ nowMs }) => nowMs + stepMs)
        leftMs -= stepMs
        this.#serversMs += stepMs
        groups.forEach((replicas, i) => replicas.forEach((replica) => replica.running?.skipTime?.(targets[i]!)))
        times = await reach(targets)
      }
      return times
    } finally {
      for (const listener of [...this.#jumpListeners]) listener()
    }
  }
}

function clockAheadBy(skippedMs: () => Millis, listeners: Set<() => void>): Clock {
  return {
    ...systemClock,
    latest: () => systemClock.latest() + skippedMs(),
    get doubtMs() {
      return systemClock.doubtMs + skippedMs()
    },
    get skippedMs() {
      return skippedMs()
    },
    onJump(run) {
      const listener = (): void => run()
      const cancel = systemClock.onJump(run)
      listeners.add(listener)
      return () => {
        listeners.delete(listener)
        cancel()
      }
    },
  }
}

/** Waits until each group has committed and applied an entry with its target time. */
async function idleTimesAt(
  targets: readonly Millis[],
  groups: readonly (readonly Server[])[],
  timeoutMs: Millis,
  check: () => void,
) {
  const deadline = new Deadline(systemClock, timeoutMs)
  for (let turn = 0; !deadline.hasPassed; turn++) {
    await (turn < QUICK_TURNS ? nextTurn() : sleep(1))
    check()
    const times = groups.flatMap((replicas, i) => {
      for (const { id, running } of replicas) {
        const time = running?.idleTime?.()
        if (time === undefined) continue
        if (time.loggedMs >= targets[i]!) return [{ ...time, id }]
        // A new primary may have missed the skip.
        running!.skipTime!(targets[i]!)
      }
      return []
    })
    if (times.length === groups.length) return times
  }
  const message = `advance: a group has committed nothing for ${timeoutMs} ms; restart or resume its servers first`
  throw new CoppiceError(message, { code: 'UNAVAILABLE', outcome: 'unknown' })
}
