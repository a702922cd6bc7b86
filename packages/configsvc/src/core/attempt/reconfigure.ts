// One attempt at a new epoch, through the steps of PROTOCOL 2: RESERVE, PREPARE, DRAIN, SEAL, ENTER, RELINQUISH,
// ACTIVATE. An attempt is either activated or abandoned, and cannot be abandoned once its activation has been proposed.
import { GENESIS_LINEAGE, GENESIS_NEXT, MAX_ADMIN_RESULTS, configurationOf } from '@coppice/protocol'
import type { CatchUp, ConfigState, Epoch, EpochSummary, Index, Lineage, NodeId, Params } from '@coppice/protocol'
import { MAX_HISTORY } from '../tuning.ts'
import { placementOf, withPlacement } from '../group/preference.ts'
import { gapBefore } from '../register/forks.ts'
import { losesRestoredState } from '../register/restored-start.ts'
import { replicasAhead } from './ahead.ts'
import { abandoned, choose, entryOf } from './attempt.ts'
import type { AttemptEnv, AttemptPlan, AttemptResult, Step } from './attempt.ts'
import { drain, resume } from './drain.ts'
import { enter } from './enter.ts'
import type { EnterMessage, Entered, Patience } from './enter.ts'
import { checkpointOf, highestEpoch, mayBeginFork } from './epoch-numbers.ts'
import { prepare } from './prepare.ts'
import type { Learned } from './prepare.ts'
import { outlast, relinquish } from './relinquish.ts'
import { seal, sealedByDrain } from './seal.ts'
import type { SealReply } from './seal.ts'

/** The start of the new epoch, and the sources from which its members fetch missing entries. */
interface Beginning {
  readonly start: Index
  readonly lineage: Lineage
  readonly digest: string
  readonly shippers: readonly { readonly id: NodeId; readonly base: Index }[]
  readonly next: readonly NodeId[]
  /** M6: the non-members whose logs were compared with those of the members. */
  readonly compared?: readonly NodeId[]
  readonly time?: EnterMessage['time']
}

export function* reconfigure(env: AttemptEnv, plan: AttemptPlan, from: Epoch): Step<AttemptResult> {
  // 1 RESERVE: reserve an epoch number that no other attempt can use.
  env.stage('reserve', { cause: plan.cause, next: plan.next })
  const prev = yield* choose((s) =>
    s.epoch === from && areRegistered(s, plan.next) ? { ...s, reservedEpoch: highestEpoch(env, s) + 1 } : undefined,
  )
  if (prev === undefined) return abandoned('the epoch changed during the reconfiguration')
  // S2: RESERVE has shown that the leader, its disk and its links work. A suspect that was held up by the same cause as they
  // were has recovered too by now.
  const acquittal = plan.byTimeout === true ? env.interrupted() : undefined
  if (acquittal !== undefined) return abandoned(acquittal, [], true)
  const r = prev.reservedEpoch
  const checkpointId = checkpointOf(r, env.ballot)
  const mayFork = mayBeginFork(env, prev)

  // 2 PREPARE: new members copy the state while writes continue.
  let learned: ReadonlyMap<NodeId, Learned> = new Map()
  let stoppedAt = env.now
  let answer: SealReply | undefined
  if (plan.planned) {
    const prepared = yield* prepare(env, plan, prev, r, checkpointId)
    if (prepared.kind === 'abandoned') return prepared
    learned = prepared.learned
    // A planned change drains first, to keep the write pause short.
    const drained = yield* drain(env, plan, prev, r, checkpointId)
    if (drained.kind === 'abandoned') return drained
    stoppedAt = drained.since
    answer = drained.sealed
  }
  const giveUp = (result: AttemptResult & { kind: 'abandoned' }): AttemptResult => {
    if (plan.planned) resume(env, plan, prev, r)
    return result
  }

  // 3 SEAL: end the old epoch. Epoch 1 has no predecessor to seal (P7).
  if (prev.epoch > 0) env.pauses.writesStopped(stoppedAt)
  const begun = prev.epoch === 0 ? bootstrap(env, plan) : yield* sealPrevious(env, plan, prev, r, answer)
  if ('kind' in begun) return giveUp(begun)

  const { next, start, shippers } = begun
  if (losesRestoredState(prev, start))
    return abandoned(`group ${prev.group} starts from a backup, so its first primary must be the restored replica`)
  // If every new member already has the complete log, ENTER changes only metadata and is quick.
  const isShort = next.every((id) => shippers.some((shipper) => shipper.id === id))
  const outlasted = isShort ? yield* outlast(env, prev, r, next) : []

  // 4 ENTER: every member of the new epoch must enter it, or the attempt is abandoned.
  env.stage('enter', { epoch: r, next, start })
  const message: EnterMessage = {
    kind: 'enter',
    group: prev.group,
    epoch: r,
    prev: prev.epoch,
    checkpointId,
    start,
    lineage: [...begun.lineage].map(([epoch, at]) => [epoch, at]),
    digest: begun.digest,
    sources: shippers.map(({ id, base }) => ({ server: entryOf(prev, id), base })),
    members: next.map((id) => entryOf(prev, id)),
    params: paramsAfter(prev, plan),
    ...(begun.time === undefined ? {} : { time: begun.time }),
  }
  const goingDown = plan.cause === 'leave' ? prev.members.filter((id) => !next.includes(id)) : []
  // A group that has not started has no writes to delay.
  const patience = prev.epoch === 0 && start > GENESIS_NEXT ? 'long' : patienceFor(plan, next)
  const entered = yield* enter(env, message, patience, goingDown, plan.bySpares === true)
  if (entered.kind === 'abandoned') return giveUp(entered)

  // 5 RELINQUISH: from now on, no lease is granted for the old epoch.
  yield* relinquish(env, prev, r, [...next, ...outlasted, ...entered.released])

  // M6: a replica that has returned since SEAL may have shown that the sealed logs are outdated.
  const isNews = (id: NodeId): boolean => !next.includes(id) && begun.compared?.includes(id) !== true
  if (
    prev.epoch > 0 &&
    (env.detector.committed(prev.epoch) > start || replicasAhead(prev, env.detector, start).some(isNews))
  )
    return giveUp(abandoned('another replica has committed entries that the sealed members lack'))

  // 6 ACTIVATE: propose the new configuration. The proposal cannot be withdrawn, and the proposer resends it until it
  // is chosen.
  env.stage('activate', { epoch: r })
  const summary = summaryOf(plan, r, next, start, learned, entered)
  const chosen = yield* choose((s) => activation(s, prev, begun, checkpointId, summary, plan))
  if (chosen === undefined) return abandoned('the epoch changed during the reconfiguration')
  // M6: only a later change shows an election that this epoch was chosen. Without that proof, one voter from another
  // history with a higher ballot would overrule the majority that has acknowledged this epoch's writes.
  if (mayFork) yield* choose((s) => ({ ...s, reservedEpoch: s.reservedEpoch + 1 }))

  env.pauses.activated(chosen)

  // 7 Send the new configuration to the members at once. Every later lease grant and every answer to a report carries
  // the configuration again.
  const configuration = configurationOf(chosen)
  for (const id of next) {
    env.out.send(id, { kind: 'activate', group: prev.group, configuration })
    // The ENTER acknowledgements contain lease requests. The Paxos round that chose the activation began after those
    // requests arrived, so it confirms the leadership for them, and the leases can be granted at once.
    const nonce = entered.replies.get(id)?.nonce ?? ''
    if (nonce === '') continue
    env.leases.granted(env.now, id)
    env.pauses.granted(env.now, r)
    env.out.send(id, { kind: 'grant', group: prev.group, epoch: r, nonce, configuration })
  }
  // Former members need the new configuration to redirect their clients.
  for (const id of prev.members)
    if (!next.includes(id)) env.out.send(id, { kind: 'activate', group: prev.group, configuration })
  return { kind: 'activated', state: chosen }
}

/**
 * Whether these servers are still registered. They are not if the group was removed during the attempt. The epoch
 * number cannot reveal a removal, because the number is 0 both before the group starts and after the group is removed.
 */
function areRegistered({ servers }: ConfigState, ids: readonly NodeId[]): boolean {
  return ids.every((id) => servers.some((s) => s.id === id))
}

/**
 * P7: the first epoch starts at genesis, or at the end of a state that was restored from a backup. All members fetch
 * that state before they enter.
 */
function bootstrap(env: AttemptEnv, plan: AttemptPlan): Beginning {
  const { digest = '', nextIndex: start = GENESIS_NEXT } = env.detector.report(plan.next[0]!) ?? {}
  const holds = (id: NodeId): boolean => start > GENESIS_NEXT && env.detector.report(id)?.nextIndex === start
  const shippers = plan.next.filter(holds).map((id) => ({ id, base: start }))
  return { start, lineage: GENESIS_LINEAGE, digest, shippers, next: plan.next }
}

function* sealPrevious(
  env: AttemptEnv,
  plan: AttemptPlan,
  prev: ConfigState,
  r: Epoch,
  /** The old primary's seal reply, if that primary sealed itself at the end of a drain. */
  drained: SealReply | undefined,
): Step<Beginning | (AttemptResult & { kind: 'abandoned' })> {
  env.stage('seal', { epoch: r, prev: prev.epoch, members: prev.members })
  const byDrain = drained === undefined ? undefined : sealedByDrain(env, prev, drained)
  const intact = plan.next.filter((id) => plan.rebuilds?.includes(id) !== true)
  const sealed = byDrain ?? (yield* seal(env, prev, r, intact))
  if (sealed.kind === 'abandoned') return sealed
  const unfit = intact.filter((id) => sealed.unfit.includes(id))
  const able = plan.next.filter((id) => !unfit.includes(id))
  // If the failover can succeed without a member that did not answer SEAL, that member is left out even though it is
  // not known to be dead. The member can rejoin later. S7: one that waits for user code keeps its place.
  const present = able.filter((id) => sealed.fit.includes(id) || env.detector.waitsForMachine(id))
  const targets = plan.cause === 'failover' && present.length >= plan.least ? present : able
  // A server that has lost its store or its data needs a copy of the state, which this plan does not allow for.
  if (targets.length < plan.least) return abandoned(`${unfit.join(', ')} has lost data`, unfit)
  const next = plan.cause === 'failover' ? failoverOrder(env, prev, targets, sealed.fit) : targets
  const { answer, shippers, compared, time } = sealed
  return { start: answer.nextIndex, lineage: answer.lineage, digest: answer.digest, shippers, next, compared, time }
}

/**
 * Orders the members of a failover, primary first. The old primary stays the primary if it answered; otherwise the
 * member with the longest log takes over. One that cannot be dialed is the last resort (S8). The other members that
 * answered come next, and the rest come last.
 */
function failoverOrder(
  env: AttemptEnv,
  prev: ConfigState,
  targets: readonly NodeId[],
  fit: readonly NodeId[],
): NodeId[] {
  const old = prev.members[0]!
  const heirs = [old, ...fit].filter((id) => targets.includes(id) && fit.includes(id))
  const primary = heirs.find((id) => !env.detector.judge.isUndialable(id)) ?? heirs[0] ?? targets[0]!
  const answered = prev.members.filter((id) => targets.includes(id) && fit.includes(id) && id !== primary)
  return [primary, ...answered, ...targets.filter((id) => id !== primary && !answered.includes(id))]
}

function paramsAfter({ params }: ConfigState, { leaseReads = params.leaseReads }: AttemptPlan): Params {
  return { ...params, leaseReads }
}

function patienceFor(plan: AttemptPlan, next: readonly NodeId[]): Patience {
  if (plan.cause !== 'failover') return 'normal'
  return next.length > plan.least ? 'brief' : 'long'
}

/**
 * Returns the register value that activates epoch `r`, or undefined if the register has changed in a way that forbids
 * the activation.
 */
function activation(
  s: ConfigState,
  prev: ConfigState,
  { start, lineage }: Beginning,
  checkpointId: string,
  summary: EpochSummary,
  plan: AttemptPlan,
): ConfigState | undefined {
  const r = summary.epoch
  // A restored replica may have registered during this attempt.
  if (s.epoch !== prev.epoch || s.reservedEpoch !== r || losesRestoredState(s, start)) return undefined
  const result =
    plan.adminId === undefined
      ? []
      : [{ requestId: plan.adminId, ok: true, message: `epoch ${r}: ${summary.members.join(', ')}`, epoch: r }]
  return {
    ...withPlacement(s, plan.placement ?? placementOf(s)),
    epoch: r,
    members: summary.members,
    start,
    checkpointId,
    wanted: plan.wanted,
    params: paramsAfter(s, plan),
    adminResults: [...s.adminResults, ...result].slice(-MAX_ADMIN_RESULTS),
    history: [...s.history, ...gapBefore(s, lineage, start), summary].slice(-MAX_HISTORY),
  }
}

function summaryOf(
  plan: AttemptPlan,
  epoch: Epoch,
  next: readonly NodeId[],
  start: Index,
  learned: ReadonlyMap<NodeId, Learned>,
  entered: Entered,
): EpochSummary {
  const catchUp = next.map((id): CatchUp => {
    const before = learned.get(id) ?? { how: 'none', bytes: 0, ms: 0 }
    const { how, bytes } = entered.replies.get(id)!
    const ms = how === 'none' ? 0 : entered.tookMs.get(id)!
    return {
      id,
      how: before.how === 'full' || how === 'none' ? before.how : how,
      bytes: before.bytes + bytes,
      ms: before.ms + ms,
      learnedBytes: before.bytes,
    }
  })
  return {
    epoch,
    members: [...next],
    start,
    cause: plan.cause,
    detail: plan.detail.slice(0, 500),
    catchUp,
    // Both pauses are filled in once the new primary admits writes.
    writePauseMs: null,
    readPauseMs: null,
  }
}
