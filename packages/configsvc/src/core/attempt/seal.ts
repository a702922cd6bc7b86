// SEAL (PROTOCOL 2.3): the members of the old epoch freeze their logs. One answer is enough for safety, because every
// member has every committed operation. The leader still waits briefly for more answers, so that the new epoch can
// start from the longest log. The member with that log is called the source.
import type { ConfigState, Epoch, Index, NodeId, ReplicaToConfig } from '@coppice/protocol'
import { lastOf } from '@coppice/protocol'
import { REPEAT_MS } from '../tuning.ts'
import { compareLastEntries, continuesLogsOf, replicasAhead } from './ahead.ts'
import type { EnterMessage } from './enter.ts'
import { vouchedTime } from './vouched-time.ts'
import type { TimedReply } from './vouched-time.ts'
import { abandoned, repeatUntil } from './attempt.ts'
import type { AttemptEnv, AttemptResult, Step } from './attempt.ts'

export type SealReply = Extract<ReplicaToConfig, { kind: 'sealReply' }>

export interface Sealed {
  readonly kind: 'sealed'
  readonly source: NodeId
  readonly answer: SealReply
  /**
   * The sealed members whose logs are as long as the log of `source`, with `source` first. Each of these members can
   * supply the entries from its `base` up to the start of the new epoch.
   */
  readonly shippers: readonly { readonly id: NodeId; readonly base: Index }[]
  /** Members that answered and may be part of the next epoch, best first. */
  readonly fit: readonly NodeId[]
  /** Members whose answers show that they have lost their epoch or their data. */
  readonly unfit: readonly NodeId[]
  /** M6: the non-members whose logs were compared with those of the members. */
  readonly compared: readonly NodeId[]
  readonly time: EnterMessage['time']
}

/**
 * Derives the result of SEAL from the drained primary's answer alone (PROTOCOL 2.3). Only that primary adds entries in
 * the previous epoch, and all its entries are committed. No member can therefore have a longer log, and a member with a
 * shorter log fetches the missing entries. Returns undefined if the new epoch cannot start from the primary's log; the
 * caller then seals the other members.
 */
export function sealedByDrain(env: AttemptEnv, prev: ConfigState, answer: SealReply): Sealed | undefined {
  const source = prev.members[0]!
  if (answer.cut !== undefined) env.detector.mayCut(answer.cut.epoch, source, answer.cut.at)
  if (answer.commitIndex !== answer.nextIndex) return undefined
  if (ranked(env, prev, new Map([[source, answer]])).length === 0) return undefined
  const shippers = [{ id: source, base: answer.base }]
  const time = vouchedTime(prev, answer, new Map([[source, { answer, at: env.now }]]), env.now)
  return { kind: 'sealed', source, answer, shippers, fit: [source], unfit: [], compared: [], time }
}

/**
 * Seals the previous epoch. `next` lists the intended members of the new epoch. The leader waits longer for an old
 * member that is also in `next`, because the attempt needs that member for ENTER anyway.
 */
export function* seal(
  env: AttemptEnv,
  prev: ConfigState,
  r: Epoch,
  next: readonly NodeId[],
): Step<Sealed | (AttemptResult & { kind: 'abandoned' })> {
  const begun = env.now
  const answers = new Map<NodeId, SealReply>()
  const replies = new Map<NodeId, TimedReply>()
  const ahead = replicasAhead(prev, env.detector)
  const aheadReplies = new Map<NodeId, TimedReply>()
  /** The replies from `ahead` that belong to the members' history, newest log first. */
  const successors = (): [NodeId, TimedReply][] => {
    const sealed = [...answers.values()].filter(({ ok }) => ok)
    return [...aheadReplies]
      .filter(([, { answer }]) => continuesLogsOf(answer, sealed, env.detector.committed(prev.epoch)))
      .sort(([, a], [, b]) => compareLastEntries(b.answer, a.answer))
  }
  const overAt = begun + prev.params.sealWaitMs
  const timeoutMs = Math.max(...next.map((id) => env.detector.timeoutOf(id)))
  const nextOverAt = (): number => begun + timeoutMs + env.detector.judge.health.pausedSince(begun)
  const giveUpAt = (): number => nextOverAt() + timeoutMs
  let overtakenBy: string | undefined
  yield* repeatUntil(env, {
    everyMs: REPEAT_MS,
    pending: () =>
      [...prev.members, ...ahead]
        .filter((id) => answers.get(id)?.ok !== true && !aheadReplies.has(id))
        .map((id) => [id, { kind: 'seal', group: prev.group, epoch: r, prev: prev.epoch }] as const),
    onMessage: (from, message) => {
      if (message.kind !== 'sealReply' || message.epoch !== r || ![...prev.members, ...ahead].includes(from)) return
      if (!message.ok && message.sealedFor > r) overtakenBy = from
      if (ahead.includes(from)) return void aheadReplies.set(from, { answer: message, at: env.now })
      if (message.cut !== undefined) env.detector.mayCut(message.cut.epoch, from, message.cut.at)
      if (answers.get(from)?.ok === true) return
      if (message.ok) env.detector.onCommitted(prev.epoch, message.commitIndex)
      answers.set(from, message)
      replies.set(from, { answer: message, at: env.now })
    },
    finished: () => {
      if (overtakenBy !== undefined || env.now >= giveUpAt()) return true
      // PROTOCOL 2.3: the leader waits up to sealWaitMs for every member that is not known to be dead. The leader waits
      // longer for members of the next epoch. Without their answers, it might start the new epoch from a shorter log,
      // and they would have to truncate their logs and rebuild their state.
      const waited = prev.members.every((id) => {
        const untilAt = next.includes(id) ? nextOverAt() : overAt
        return answers.get(id)?.ok === true || env.detector.silent(env.now, id) || env.now >= untilAt
      })
      // One restarted member cannot determine the log's time (vouched-time.ts), and others may have just returned too.
      const awaitsTime =
        [...answers.keys()].every((id) => env.detector.report(id)?.restarted === true) &&
        2 * answers.size <= prev.members.length &&
        prev.members.some((id) => next.includes(id) && !answers.has(id))
      const awaitsAhead = ahead.some((id) => !aheadReplies.has(id) && !env.detector.silent(env.now, id))
      const hasSource = ranked(env, prev, answers).length > 0 || successors().some(([, { answer }]) => answer.ok)
      return waited && hasSource && !awaitsTime && !awaitsAhead
    },
    wakeAt: () => (env.now < overAt ? overAt : env.now < nextOverAt() ? nextOverAt() : giveUpAt()),
  })
  // An attempt with a higher epoch number has already sealed a member, so this attempt cannot succeed.
  if (overtakenBy !== undefined) return abandoned(`${overtakenBy} is already sealed for a later epoch`)
  const fit = ranked(env, prev, answers)
  const unfit = [...answers.keys()].filter((id) => !fit.includes(id))
  for (const id of unfit) if (hasLost(prev, answers.get(id)!)) env.lostData(id)
  const compared = [...aheadReplies.keys()]
  const [successor, newest] = successors().find(([, { answer }]) => answer.ok) ?? []
  const isNewer = (id: NodeId): boolean => compareLastEntries(newest!.answer, answers.get(id)!) > 0
  const source = successor !== undefined && fit.every(isNewer) ? successor : fit[0]
  if (source === undefined) {
    const reasons = [...answers].map(([id, a]) => `${id}: ${a.ok ? 'has lost data' : a.reason}`)
    return abandoned(`no member of epoch ${prev.epoch} could be sealed (${reasons.join('; ') || 'no answer'})`)
  }
  const answer = answers.get(source) ?? newest!.answer
  // A standby or a learner cannot be sealed, but it can show that the group has lost writes.
  const [witness] = successors().find(([, reply]) => reply.answer.commitIndex > answer.nextIndex) ?? []
  if (witness !== undefined) return abandoned(`${witness} has committed entries that the members lack`)
  if (source === successor) {
    const sealed = { ...prev, members: [...prev.members, source] }
    const time = vouchedTime(sealed, answer, replies.set(source, newest!), env.now)
    return { kind: 'sealed', source, answer, shippers: [{ id: source, base: answer.base }], fit, unfit, compared, time }
  }
  const shippers = fit
    .filter((id) => order(answers.get(id)!, answer) === 0)
    .map((id) => ({ id, base: answers.get(id)!.base }))
  return {
    kind: 'sealed',
    source,
    answer,
    shippers,
    fit,
    unfit,
    compared,
    time: vouchedTime(prev, answer, replies, env.now),
  }
}

/**
 * Whether an answer shows a permanent loss of data, as opposed to a temporary rejection. This is the case if the member
 * accepted the seal but is unfit to be a source, or if its durable epoch is below the previous epoch.
 */
function hasLost(prev: ConfigState, answer: SealReply): boolean {
  return answer.ok || answer.ownEpoch < prev.epoch
}

/**
 * Returns the members from whose logs the new epoch may start, best first: by the log's last epoch, then by its length.
 * Members that tie keep the order that they had in the previous epoch.
 */
function ranked(env: AttemptEnv, prev: ConfigState, answers: ReadonlyMap<NodeId, SealReply>): NodeId[] {
  const committed = Math.max(0, ...[...answers.values()].filter((a) => a.ok).map((a) => a.commitIndex))
  const fit = prev.members.filter((id) => {
    const a = answers.get(id)
    if (a === undefined || !a.ok) return false // The log of a member that refused the seal is never used.
    if (a.ownEpoch < prev.epoch) return false // The log of a member that has forgotten its epoch is never used.
    if (a.nextIndex < committed) return false // The member has lost entries that another member knows to be committed.
    if (a.nextIndex < env.detector.leastNext(prev.epoch, id)) return false // The member has lost entries that were reported as durable or committed.
    return true
  })
  return fit.sort((x, y) => order(answers.get(y)!, answers.get(x)!)) // the greatest (last epoch, next) first
}

function order(a: SealReply, b: SealReply): number {
  return lastOf(a.lineage)[0] - lastOf(b.lineage)[0] || a.nextIndex - b.nextIndex
}
