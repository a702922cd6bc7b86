// ENTER (PROTOCOL 2.4): every target (a member of the new epoch) makes its log end exactly at `start`, makes the new
// epoch durable and acknowledges. All targets must succeed. If a target fails, or would delay a failover, the result
// names that target, and the next attempt leaves it out.
import { LOADED_BYTES_PER_MS, timeoutsOf } from '@coppice/protocol'
import type { ConfigToReplica, Epoch, Millis, NodeId, ReplicaToConfig } from '@coppice/protocol'
import { INSTALL_TIMEOUT_MS, LARGEST_RECORD_MS, MAX_ENTER_STRETCH, REPEAT_MS } from '../tuning.ts'
import { toUndialable } from './announce.ts'
import { abandoned, repeatUntil } from './attempt.ts'
import type { AttemptEnv, AttemptResult, Step } from './attempt.ts'

export type EnterReply = Extract<ReplicaToConfig, { kind: 'enterReply' }>
export type EnterMessage = Extract<ConfigToReplica, { kind: 'enter' }>

export interface Entered {
  readonly kind: 'entered'
  readonly replies: ReadonlyMap<NodeId, EnterReply>
  /** For each target, the time from the first ENTER to its acknowledgement. */
  readonly tookMs: ReadonlyMap<NodeId, Millis>
  /** The servers that relinquished their leases during ENTER. */
  readonly released: ReadonlySet<NodeId>
}

/** How long the leader waits for a member of the new epoch (a target) to acknowledge ENTER. */
export type Patience =
  /** Writes are paused, and the failover can succeed without this target. */
  | 'brief'
  /** An operator or a repair named the target. The target has caught up in advance, so it should be quick. */
  | 'normal'
  /** Without the target there would be fewer than minReplicas members, so waiting is the only option. */
  | 'long'

interface Target {
  reply: EnterReply | undefined
  answeredAt: number
  bytes: number
  progressAt: number
}

export function* enter(
  env: AttemptEnv,
  message: EnterMessage,
  patience: Patience,
  /**
   * Members of the previous epoch that are shutting down. These members no longer need their leases, and relinquish
   * them in parallel (PROTOCOL 2.5).
   */
  goingDown: readonly NodeId[],
  /** Whether to abandon the step when a better plan becomes possible. */
  isInterruptible: boolean,
): Step<Entered | (AttemptResult & { kind: 'abandoned' })> {
  const r: Epoch = message.epoch
  const begunAt = env.now
  // Reads wait for ENTER too, so user code is only a short excuse.
  const excusedUntil = begunAt + timeoutsOf(env.detector.judge.chosen).maxFailMs
  const targets = new Map<NodeId, Target>()
  for (const { id } of message.members) {
    // A target may truncate uncommitted entries that the source does not have. If this attempt then fails, the
    // truncation must not count as data loss.
    env.detector.mayCut(message.prev, id, message.start)
    targets.set(id, { reply: undefined, answeredAt: env.now, bytes: -1, progressAt: env.now })
  }
  const sources = message.sources.map(({ server }) => server.id)
  const released = new Set<NodeId>()
  const relinquish = { kind: 'relinquish', group: message.group, epoch: r } as const
  const entered = (t: Target): boolean => t.reply?.ok === true
  // A round trip that is longer than the brief timeout would otherwise fail every attempt.
  const stretch = patience === 'brief' ? Math.max(1, env.failures - 1) : 1
  const problems = (): [NodeId, string][] =>
    [...targets]
      .map(([id, t]): [NodeId, string | undefined] => {
        // Silence counts as a failure only before the target's first reply. After that reply, the target may be silent
        // because it is rebuilding its state.
        if (t.reply === undefined && env.detector.silent(env.now, id)) return [id, 'does not respond']
        // S7: a core that waits for user code cannot answer, but its server still reports.
        if (!entered(t) && env.detector.waitsForMachine(id) && env.now < excusedUntil)
          t.progressAt = t.answeredAt = Math.max(t.answeredAt, env.detector.silentSince(id))
        t.progressAt = Math.max(t.progressAt, env.detector.progressAt(id))
        return [id, problem(env, t, patience, Math.min(stretch, MAX_ENTER_STRETCH) * env.detector.timeoutOf(id))]
      })
      .filter((p): p is [NodeId, string] => p[1] !== undefined)
  let interrupted: string | undefined
  yield* repeatUntil(env, {
    everyMs: REPEAT_MS,
    pending: () => [
      ...toUndialable(env, sources, message),
      ...[...targets].filter(([, t]) => !entered(t)).map(([id]) => [id, later(message, env.now - begunAt)] as const),
      ...goingDown.filter((id) => !released.has(id)).map((id) => [id, relinquish] as const),
    ],
    onMessage: (from, reply) => {
      if (reply.kind === 'relinquished' && reply.epoch >= r && goingDown.includes(from)) released.add(from)
      const t = targets.get(from)
      if (t === undefined || entered(t) || reply.kind !== 'enterReply') return
      // A reply to another attempt does not count for this one.
      if (reply.epoch !== r || reply.checkpointId !== message.checkpointId) return
      t.answeredAt = env.now
      if (reply.bytes !== t.bytes || reply.how !== t.reply?.how) t.progressAt = env.now
      t.bytes = reply.bytes
      t.reply = reply
      if (reply.ok) env.pauses.released(env.now, from)
    },
    finished: () => {
      if ([...targets.values()].every(entered)) return true
      if (isInterruptible) interrupted = env.interrupted()
      return interrupted !== undefined || problems().length > 0
    },
    wakeAt: () => Infinity,
  })
  if (interrupted !== undefined) return abandoned(interrupted, [], true)
  const failed = problems()
  if (failed.length > 0) {
    return abandoned(
      failed.map(([id, why]) => `${id} ${why}`).join('; '),
      failed.map(([id]) => id),
    )
  }
  return {
    kind: 'entered',
    replies: new Map([...targets].map(([id, t]) => [id, t.reply!])),
    released,
    tookMs: new Map([...targets].map(([id, t]) => [id, t.answeredAt - begunAt])),
  }
}

/** Returns the ENTER message for a retransmission `ms` after the original, with the log's time advanced accordingly. */
function later(message: EnterMessage, ms: Millis): EnterMessage {
  const { time, params } = message
  if (time === undefined || ms === 0) return message
  const elapsedMs = Math.floor(time.elapsedMs + ms / (1 + params.drift))
  return { ...message, time: { ...time, elapsedMs } }
}

/** The reason to stop waiting for a target, if any. */
function problem({ detector }: AttemptEnv, t: Target, patience: Patience, failMs: Millis): string | undefined {
  const { reply } = t
  if (reply?.ok === true) return undefined
  if (reply !== undefined && !reply.busy) return `refused to enter the new epoch: ${reply.reason}`
  // Writes would be paused for the whole state transfer, so this target is left out now. It joins later, in a planned
  // change.
  if (reply?.how === 'full' && patience === 'brief') return 'needs a full copy of the state'
  const silence = patience === 'brief' ? failMs / 2 : patience === 'normal' ? 2 * failMs : 5 * failMs
  // A target that has received a whole state is silent while it loads that state.
  const loadingMs = reply?.how === 'full' && patience !== 'brief' ? reply.bytes / LOADED_BYTES_PER_MS : 0
  if (detector.waitedMs(t.answeredAt) >= silence + loadingMs) return 'did not answer the request to enter the new epoch'
  // Writes are paused during this wait. The timeout is long enough to transfer the largest record.
  const stuck = patience === 'long' ? INSTALL_TIMEOUT_MS : failMs + LARGEST_RECORD_MS
  return detector.waitedMs(t.progressAt) >= stuck ? 'makes no progress installing the state' : undefined
}
