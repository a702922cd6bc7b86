// PREPARE (PROTOCOL 2.2): while the old epoch runs, the targets are checked and new members fetch the snapshot and the
// log, so that ENTER has little to transfer. Any failure abandons the attempt and leaves the old epoch untouched.
//
// A learner reports when it has caught up completely, but under steady writes that happens only by chance. Learning is
// therefore also measured in rounds. In each round, the learner fetches the entries up to the commit index at the start
// of the round (Raft, section 4.2.1). A learner that completes a round quickly is close enough to join.
import { LOADED_BYTES_PER_MS, SHORT_ROUND_MS } from '@coppice/protocol'
import type { CatchUp, ConfigState, ConfigToReplica, Epoch, Index, Millis, NodeId } from '@coppice/protocol'
import {
  LEARNER_SILENCE_FACTOR,
  LEARN_TIMEOUT_MS,
  LEARN_REPEAT_MS,
  LONGER_ROUNDS,
  MAX_ROUND_FACTOR,
} from '../tuning.ts'
import { holdsState, machineMismatch, spaceShortage } from '../liveness/detector.ts'
import { toUndialable } from './announce.ts'
import { abandoned, entryOf, repeatUntil } from './attempt.ts'
import type { AttemptEnv, AttemptPlan, AttemptResult, Step } from './attempt.ts'
import { HistoryHandover } from './history-handover.ts'

/** The data that a new member received before writes were paused. */
export interface Learned {
  readonly how: CatchUp['how']
  readonly bytes: number
  readonly ms: Millis
}

interface Prepared {
  readonly kind: 'prepared'
  /** One entry for each new member. */
  readonly learned: ReadonlyMap<NodeId, Learned>
}

interface Learner {
  ready: boolean
  /** The time that the learner needed to become ready. */
  readyMs: Millis
  how: CatchUp['how']
  bytes: number
  nextIndex: number
  progressAt: number
  round: Round
  /** The shortest round so far in ms, and the number of later rounds that were not shorter. */
  shortestMs: Millis
  noShorter: number
}

/**
 * One round of catching up. It covers the entries from the end of the learner's log to the commit index, both taken at
 * the start of the round.
 */
interface Round {
  readonly begunAt: Millis
  readonly from: Index
  readonly to: Index
}

export function* prepare(
  env: AttemptEnv,
  plan: AttemptPlan,
  prev: ConfigState,
  r: Epoch,
  tag: string,
): Step<Prepared | (AttemptResult & { kind: 'abandoned' })> {
  // Check the new members now, because a failure at ENTER would pause the group needlessly.
  for (const id of plan.next) {
    if (prev.members.includes(id)) continue
    const shortage = holdsState(env.detector, id) ? undefined : spaceShortage(env.detector, id)
    const problem = shortage ?? machineMismatch(env.detector, prev.members, id)
    if (problem !== undefined) return abandoned(`server ${id} ${problem}`, [id])
  }
  const begunAt = env.now
  const learners = new Map<NodeId, Learner>()
  for (const id of plan.next) {
    if (prev.members.includes(id)) continue
    const round = { begunAt: env.now, from: Infinity, to: 0 }
    const progress = { readyMs: 0, how: 'none', bytes: -1, nextIndex: -1, progressAt: env.now } as const
    learners.set(id, { ready: false, ...progress, round, shortestMs: Infinity, noShorter: 0 })
  }
  const members = plan.next.map((id) => entryOf(prev, id))
  const announce: ConfigToReplica = { kind: 'announce', group: prev.group, epoch: r, prev: prev.epoch, members }
  const recipients = [...new Set([prev.members[0]!, ...plan.next])]
  const history = new HistoryHandover(env, plan, prev)
  if (learners.size === 0 && history.isDone) {
    for (const id of recipients) env.out.send(id, announce)
    return { kind: 'prepared', learned: new Map() }
  }
  env.stage('prepare', { learners: [...learners.keys()] })
  let failure: (AttemptResult & { kind: 'abandoned' }) | undefined
  yield* repeatUntil(env, {
    everyMs: LEARN_REPEAT_MS,
    pending: () => {
      const sources = sourcesOf(env, prev)
      const message = { kind: 'learn', group: prev.group, attempt: tag, epoch: prev.epoch } as const
      // Learners that are already ready keep fetching, so that they do not fall behind while the other learners catch
      // up.
      const learn = [...learners.keys()].map((id, i) => {
        return [id, { ...message, source: entryOf(prev, sources[i % sources.length]!) }] as const
      })
      return [...recipients.map((id) => [id, announce] as const), ...toUndialable(env, sources, announce), ...learn]
    },
    onMessage: (from, message) => {
      const learner = learners.get(from)
      if (learner === undefined || message.kind !== 'learnReply' || message.attempt !== tag) return
      if (message.state === 'failed')
        failure ??= abandoned(`server ${from} could not copy the state: ${message.reason}`, [from])
      // A ready learner keeps fetching while others learn, but the recorded duration ends when it first became ready.
      if (!learner.ready) learner.readyMs = env.now - begunAt
      learner.ready ||= message.state === 'ready'
      if (message.bytes !== learner.bytes || message.nextIndex !== learner.nextIndex) learner.progressAt = env.now
      history.onLearnReply(from, message.missingHistory)
      learner.how = message.how
      learner.bytes = message.bytes
      learner.nextIndex = message.nextIndex
      const tooSlow = endRound(env, prev, learner)
      if (tooSlow !== undefined) failure ??= abandoned(`server ${from} ${tooSlow}`, [from])
    },
    finished: () => {
      const interrupted = env.interrupted()
      if (interrupted !== undefined) failure ??= abandoned(interrupted, [], true)
      for (const [id, l] of learners) {
        const silentMs = env.now - env.detector.silentSince(id)
        if (silentMs >= LEARNER_SILENCE_FACTOR * prev.params.failMs + l.bytes / LOADED_BYTES_PER_MS)
          failure ??= abandoned(`server ${id} stopped responding while it copied the state`, [id])
        const stuckMs = env.now - Math.max(l.progressAt, env.detector.progressAt(id))
        if (!l.ready && stuckMs >= LEARN_TIMEOUT_MS + l.bytes / LOADED_BYTES_PER_MS)
          failure ??= abandoned(
            `server ${id} made no progress for ${Math.round(stuckMs)} ms while it copied the state`,
            [id],
          )
      }
      if (failure !== undefined || ![...learners.values()].every((l) => l.ready)) return failure !== undefined
      if (history.isDone) return true
      const stuck = history.failure()
      if (stuck !== undefined) failure = abandoned(stuck, [])
      return failure !== undefined
    },
    wakeAt: () => Infinity,
  })
  if (failure !== undefined) return failure
  const learned = [...learners].map(([id, l]): [NodeId, Learned] => {
    return [id, { how: l.how, bytes: Math.max(0, l.bytes), ms: l.bytes > 0 ? l.readyMs : 0 }]
  })
  return { kind: 'prepared', learned: new Map(learned) }
}

/**
 * Returns the members from which learners copy the state. The members are assigned round-robin, to spread the load.
 * Backups are preferred because they are less busy than the primary, and their commit index lags by only one message.
 */
function sourcesOf(env: AttemptEnv, prev: ConfigState): readonly NodeId[] {
  const [primary, ...backups] = prev.members
  const running = backups.filter((id) => env.detector.alive(env.now, id)).toReversed()
  return running.length > 0 ? running : [primary!]
}

/**
 * Starts the learner's next catch-up round if the current round is complete. Returns a failure reason if the learner
 * will never catch up enough to join.
 */
function endRound(env: AttemptEnv, prev: ConfigState, l: Learner): string | undefined {
  const { round, nextIndex } = l
  const begin = (): void => {
    l.round = { begunAt: env.now, from: nextIndex, to: env.detector.committed(prev.epoch) }
  }
  // The round restarts on the first reply, after a truncation, and while no commit index has been reported.
  if (nextIndex < round.from || round.to === 0) begin()
  // The entries that the learner already had may differ from the group's log. Those entries count as progress only
  // after the learner has appended new entries to them.
  if (nextIndex <= l.round.from || nextIndex < l.round.to) return undefined
  const tookMs = env.now - round.begunAt
  begin()
  if (l.ready) return undefined
  l.ready = tookMs <= SHORT_ROUND_MS
  l.noShorter = tookMs < l.shortestMs ? 0 : l.noShorter + 1
  l.shortestMs = Math.min(l.shortestMs, tookMs)
  if (l.noShorter < LONGER_ROUNDS) return undefined
  // The learner is no longer gaining on the primary. If the learner joins, ENTER must transfer about one round's worth
  // of entries while writes are paused. That pause is acceptable if a round is short enough for clerks to wait it out.
  l.ready ||= tookMs <= MAX_ROUND_FACTOR * prev.params.failMs
  return l.ready
    ? undefined
    : `cannot catch up with the writes of group ${prev.group}: it stays ${Math.round(tookMs)} ms behind`
}
