// The input and the result of planning a group's next change (PROTOCOL 2).
import type { AdminResult, ClusterSize, ConfigState, Millis, NodeId } from '@coppice/protocol'
import type { AttemptPlan } from '../attempt/attempt.ts'
import type { Detector } from '../liveness/detector.ts'
import type { PrimaryAffinity } from './affinity.ts'
import type { PendingAdmin } from './pending-admin.ts'
import type { Probation } from './probation.ts'
import type { SlowServers } from './slow-servers.ts'

export interface Situation {
  readonly now: Millis
  readonly chosen: ConfigState
  /** The size of the cluster, if one is set. */
  readonly size: ClusterSize | undefined
  readonly detector: Detector
  readonly probation: Probation
  /** The members that shut down cleanly and are expected back, with their deadlines. */
  readonly expected: ReadonlyMap<NodeId, Millis>
  readonly leftOut: ReadonlySet<NodeId>
  readonly affinity: PrimaryAffinity
  /** The operator's request at the head of the queue. */
  readonly admin: PendingAdmin | undefined
  readonly slow: Pick<SlowServers, 'servers' | 'isFelt' | 'saturated'>
  /** The time since which there have been too few members to continue. */
  readonly tooFewSince: Millis | undefined
  /** The time since which there have been enough members again. */
  readonly enoughSince: Millis | undefined
}

export interface Planned {
  readonly plan: AttemptPlan | undefined
  /** The result of an operator's request that needs no attempt. */
  readonly answer: AdminResult | undefined
  readonly note: string
  /** The two parts of a note about too few members. `coppice doctor` often knows a better remedy. */
  readonly shortage?: { readonly reason: string; readonly remedy: string }
  /** True if too few members are left for the group to continue. */
  readonly tooFew: boolean
  /** The time since which the current epoch has been unable to commit, or undefined if the epoch can commit. */
  readonly stoppedAt: Millis | undefined
  /** The time at which to plan again even if nothing happens. */
  readonly waitUntil: Millis | undefined
}

export const NOTHING: Planned = {
  plan: undefined,
  answer: undefined,
  note: '',
  tooFew: false,
  stoppedAt: undefined,
  waitUntil: undefined,
}

/** The same members with `id` as the primary, or undefined if `id` is not a member. */
export function handedTo(chosen: ConfigState, id: NodeId): readonly NodeId[] | undefined {
  return chosen.members.includes(id) ? [id, ...chosen.members.filter((other) => other !== id)] : undefined
}

export function planOf(plan: AttemptPlan): Planned {
  return { ...NOTHING, plan }
}
