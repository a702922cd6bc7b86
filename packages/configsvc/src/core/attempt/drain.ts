// DRAIN (PROTOCOL 2.2, planned changes). The next primary starts to buffer requests. Then the old primary stops
// admitting writes, commits the entries in flight and seals itself, so that ENTER has nothing to transfer. The drain
// has a timeout. Safety does not depend on the drain, because SEAL also ends an epoch that was not drained.
import type { ConfigState, ConfigToReplica, Epoch, Millis, NodeId } from '@coppice/protocol'
import { REPEAT_MS, TARGET_PART, DRAIN_PART } from '../tuning.ts'
import { abandoned, entryOf, repeatUntil } from './attempt.ts'
import type { AttemptEnv, AttemptPlan, AttemptResult, Step } from './attempt.ts'
import type { SealReply } from './seal.ts'

/** The result of a drain, with the time at which writes paused. */
export interface Drained {
  readonly kind: 'drained'
  readonly since: Millis
  /**
   * The answer of the primary, which has sealed itself with all entries committed. Undefined if the primary did not
   * drain in time or cannot lead.
   */
  readonly sealed: SealReply | undefined
}

export function* drain(
  env: AttemptEnv,
  plan: AttemptPlan,
  prev: ConfigState,
  r: Epoch,
  tag: string,
): Step<Drained | (AttemptResult & { kind: 'abandoned' })> {
  const primary = prev.members[0]!
  const target = plan.next[0]!
  env.stage('drain', { epoch: r, primary, target })
  const { group } = prev
  const members = plan.next.map((id) => entryOf(prev, id))
  const message: ConfigToReplica = { kind: 'drain', group, epoch: r, prev: prev.epoch, members }
  const learn: ConfigToReplica = {
    kind: 'learn',
    group,
    attempt: tag,
    epoch: prev.epoch,
    // New members copy from the primary, because only the primary knows the commit index without delay.
    source: entryOf(prev, primary),
  }
  const learners = plan.next.filter((id) => !prev.members.includes(id))
  const drained = new Set<NodeId>()
  let sealed: SealReply | undefined
  let interrupted: string | undefined
  const until = (whom: readonly NodeId[], waitedFor: NodeId, overAt: () => Millis): Step<void> => {
    const begunAt = env.now
    return repeatUntil(env, {
      everyMs: REPEAT_MS,
      pending: () => {
        // Resend the message even to servers that have answered, because a drain expires unless it is renewed.
        const toNotify = whom.filter((id) => env.now > begunAt || !drained.has(id))
        return [...toNotify.map((id) => [id, message] as const), ...learners.map((id) => [id, learn] as const)]
      },
      onMessage: (from, reply) => {
        if (reply.kind === 'drained' && reply.epoch === r) drained.add(from)
        if (reply.kind !== 'sealReply' || reply.epoch !== r || from !== primary || !reply.ok) return
        drained.add(from)
        sealed = reply
      },
      finished: () => {
        interrupted = env.interrupted()
        return interrupted !== undefined || drained.has(waitedFor) || env.now >= overAt()
      },
      wakeAt: overAt,
    })
  }
  const targetOverAt = env.now + prev.params.failMs * TARGET_PART
  if (target !== primary) yield* until([target], target, () => targetOverAt)
  const since = env.now
  // R6: a record that is still arriving at a backup that stays would have to be sent again after a seal.
  const staying = prev.members.slice(1).filter((id) => plan.next.includes(id))
  const drainOverAt = (): Millis =>
    Math.max(since, ...staying.map((id) => env.detector.progressAt(id))) + prev.params.failMs * DRAIN_PART
  if (interrupted === undefined) yield* until(target === primary ? [primary] : [target, primary], primary, drainOverAt)
  if (interrupted !== undefined) {
    resume(env, plan, prev, r)
    return abandoned(interrupted, [], true)
  }
  // Learners fetch the last committed entries while the members are being sealed.
  for (const id of learners) env.out.send(id, learn)
  return { kind: 'drained', since, sealed }
}

/**
 * Notifies the old and the next primary that the attempt was abandoned, so that they end their drain without waiting
 * for its timeout.
 */
export function resume(env: AttemptEnv, plan: AttemptPlan, prev: ConfigState, r: Epoch): void {
  const waiting = new Set([plan.next[0]!, prev.members[0]!])
  for (const id of waiting) env.out.send(id, { kind: 'resume', group: prev.group, epoch: r })
}
