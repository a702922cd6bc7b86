// RELINQUISH (PROTOCOL 2.5): the members of the old epoch give up their leases. For a dead member, the leader must wait
// until the lease has expired (L4).
import type { ConfigState, Epoch, Millis, NodeId } from '@coppice/protocol'
import { ENTER_MS, REPEAT_MS } from '../tuning.ts'
import { repeatUntil } from './attempt.ts'
import type { AttemptEnv, Step } from './attempt.ts'

/** PROTOCOL 2.5 and L4: returns when no member can hold a lease of the previous epoch any more. */
export function* relinquish(env: AttemptEnv, prev: ConfigState, r: Epoch, done: readonly NodeId[]): Step<void> {
  env.leases.closed = true // L2: no grant at or past RELINQUISH
  env.stage('relinquish', { epoch: r })
  const released = new Set<NodeId>(done) // an ENTER ack counts as relinquished
  const over = (id: NodeId): boolean => released.has(id) || env.now >= env.leases.overAt(id, prev.params) // L4
  yield* askToRelinquish(env, prev, r, prev.members, released, {
    finished: () => prev.members.every(over),
    wakeAt: (): Millis => {
      const waiting = prev.members.filter((id) => !released.has(id)).map((id) => env.leases.overAt(id, prev.params))
      return Math.max(...waiting, env.now)
    },
  })
}

/**
 * Delays ENTER until the leases of dead members have nearly expired. The leader must wait for that expiry in any case,
 * and the live members can keep serving reads until they enter the new epoch. Returns the members that seemed dead but
 * responded during the delay and relinquished their leases.
 */
export function* outlast(env: AttemptEnv, prev: ConfigState, r: Epoch, next: readonly NodeId[]): Step<NodeId[]> {
  const dead = prev.members.filter((id) => !next.includes(id) && env.detector.silent(env.now, id))
  // Recompute the expiry each time. A member that seems dead, because a proxy refuses connections to it, may still be
  // renewing its lease.
  const until = Math.max(-Infinity, ...dead.map((id) => env.leases.overAt(id, prev.params))) - ENTER_MS
  const back = new Set<NodeId>()
  yield* askToRelinquish(env, prev, r, dead, back, {
    finished: () => env.now >= until || back.size === dead.length,
    wakeAt: () => until,
  })
  return [...back]
}

/** Asks the servers in `ids` to relinquish their leases, and adds each server that confirms to `released`. */
function askToRelinquish(
  env: AttemptEnv,
  prev: ConfigState,
  r: Epoch,
  ids: readonly NodeId[],
  released: Set<NodeId>,
  until: { readonly finished: () => boolean; readonly wakeAt: () => Millis },
): Step<void> {
  return repeatUntil(env, {
    everyMs: REPEAT_MS,
    pending: () =>
      ids
        .filter((id) => !released.has(id))
        .map((id) => [id, { kind: 'relinquish', group: prev.group, epoch: r }] as const),
    onMessage: (id, message) => {
      if (message.kind !== 'relinquished' || message.epoch < r || !ids.includes(id)) return
      released.add(id)
      env.pauses.released(env.now, id)
    },
    ...until,
  })
}
