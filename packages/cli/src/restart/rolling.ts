// A rolling restart: one server at a time, and only while the cluster is healthy. Before the primary is restarted, it
// hands its role over to a backup. The restart keeps no state, so an interruption leaves the cluster in the same
// condition as the restart of any single process.
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { AdminClient } from '@coppice/clerk'
import type { NodeId } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT, messageOf, deadlineIn, poll } from '@coppice/server/internal/base'
import { kindOf, successorOf, targetsOf } from './order.ts'
import type { Part, Target } from './order.ts'
import type { Health } from './readiness.ts'
import type { Restart } from './restart-methods.ts'

const POLL_MS = 200
/** After this time, the command reports what it is waiting for. */
const SILENT_MS = 10_000
/**
 * How long to wait for an unhealthy cluster to become healthy, in ms. The cluster may merely be renewing its leases or
 * finishing a change.
 */
const SETTLE_MS = 5_000

/** The cluster that is being restarted. */
interface Asked {
  readonly admin: AdminClient
  /** Rejects if no config server returns the group. */
  readonly checkHealth: () => Promise<Health>
}
export interface RollingOptions extends Asked {
  readonly restart: Restart
  /** The time that each step may take until the cluster is healthy again, in ms. */
  readonly withinMs: number
  readonly onProgress: (line: string) => void
  /** Aborted when another restart may have begun. No further step is then started. */
  readonly signal?: AbortSignal
}
/** A completed step. */
export interface DoneStep {
  readonly action: 'restart' | 'handover'
  readonly id: NodeId
  readonly part: Part
  /** The time until the cluster was healthy again, in ms. */
  readonly tookMs: number
  /**
   * The longest write pause caused by an epoch change during this step, measured on the config leader's clock. It is 0
   * if the epoch did not change.
   */
  readonly writePauseMs: number
}

/** Returns the cluster's health, and throws if the cluster is not healthy. */
export async function requireHealthy(asked: Asked): Promise<Health> {
  const health = await untilHealthy(asked, SETTLE_MS, () => undefined)
  if (health.problems.length === 0) return health
  throw new ExitError(
    EXIT.conditionNotMet,
    `nothing was restarted, because the cluster is not healthy: ${describe(health.problems)}. See "${printedCommand('status')}"`,
  )
}

/**
 * Restarts these servers in restart order. Throws at the first step after which the cluster does not become healthy.
 */
export async function rollingRestart(ids: readonly NodeId[], options: RollingOptions): Promise<DoneStep[]> {
  const { onProgress } = options
  const done: DoneStep[] = []
  const remaining = new Set(ids)
  let health = await requireHealthy(options)
  while (remaining.size > 0) {
    if (options.signal?.aborted === true)
      throw stopped(new ExitError(EXIT.error, 'the lock that prevents concurrent restarts was lost'), ids, remaining)
    const target = targetsOf(health).find(({ id }) => remaining.has(id))
    if (target === undefined) throw new ExitError(EXIT.error, `${[...remaining].join(', ')} does not answer any more`)
    const successor =
      target.part === 'primary'
        ? successorOf(health.state.members, remaining, health.undialable, health.state.preferred)
        : undefined
    const count = `[${ids.length - remaining.size + 1}/${ids.length}]`
    onProgress(
      `${count} ${target.id} (${target.part}) ${successor === undefined ? 'restarts' : `hands over to ${successor}`}`,
    )
    const begun = performance.now()
    const { epoch } = health.state
    try {
      health = successor === undefined ? await restartOne(target, options) : await handOver(successor, options)
    } catch (error) {
      throw stopped(error, ids, remaining)
    }
    const tookMs = Math.round(performance.now() - begun)
    // An epoch's write pause is recorded a moment after the epoch starts. It is never recorded if the config leader
    // changes.
    if (health.state.history.some((each) => each.epoch > epoch && each.writePauseMs === null)) {
      await pause(POLL_MS)
      health = healthyOrThrow(
        await untilHealthy(options, options.withinMs, () => undefined),
        'the cluster is not healthy any more',
      )
    }
    const pauses = health.state.history
      .filter((each) => each.epoch > epoch)
      .flatMap(({ writePauseMs }) => writePauseMs ?? [])
    const writePauseMs = Math.round(Math.max(0, ...pauses))
    const paused = pauses.length === 0 ? '' : `, writes paused for ${writePauseMs} ms`
    onProgress(`${count} healthy again after ${(tookMs / 1_000).toFixed(1)} s${paused}`)
    const action = successor === undefined ? 'restart' : 'handover'
    if (successor === undefined) remaining.delete(target.id)
    done.push({ action, id: target.id, part: target.part, tookMs, writePauseMs })
  }
  return done
}

async function restartOne(target: Target, options: RollingOptions): Promise<Health> {
  const { restart, withinMs } = options
  const since = performance.now()
  await restart(target, withinMs)
  const health = await untilHealthy(options, since + withinMs - performance.now(), ({ servers, state }) => {
    const { status, askedAt = 0 } =
      servers.find(({ kind, id }) => id === target.id && kindOf(kind) === target.kind) ?? {}
    if (status === undefined) return `${target.id} is not up: "${printedCommand('doctor')}" says why`
    // An uptime longer than the time since the restart request means that the old process is still running.
    if (status.uptimeMs >= askedAt - since) return `${target.id} has not exited`
    // The next step could otherwise make the standby that has stepped in the primary.
    const isAway =
      target.part !== 'spare' && state.preferred?.includes(target.id) === true && !state.members.includes(target.id)
    return isAway && state.standbys !== undefined ? `${target.id} has not returned to the group` : undefined
  })
  return healthyOrThrow(
    health,
    `${target.id} was restarted, but the cluster was not healthy within ${withinMs / 1_000} s`,
  )
}

async function handOver(to: NodeId, options: RollingOptions): Promise<Health> {
  const { admin, withinMs } = options
  const { ok, message } = await admin.handover(to, randomBytes(16).toString('hex'))
  if (!ok) throw new ExitError(EXIT.conditionNotMet, `handover to ${to}: ${message}`)
  const health = await untilHealthy(options, withinMs, () => undefined)
  return healthyOrThrow(health, `${to} took over, but the cluster was not healthy within ${withinMs / 1_000} s`)
}

function healthyOrThrow(health: Health, message: string): Health {
  if (health.problems.length === 0) return health
  throw new ExitError(EXIT.error, `${message}: ${describe(health.problems)}`)
}

/**
 * Polls until the cluster is healthy and `problem` returns undefined, or until the timeout. The result lists the
 * remaining problems. The timeout is extended while the only problem is a copy of the history that makes progress.
 */
async function untilHealthy(
  asked: Asked & Partial<Pick<RollingOptions, 'onProgress'>>,
  withinMs: number,
  problem: (health: Health) => string | undefined,
): Promise<Health> {
  let deadline = deadlineIn(withinMs)
  let missingBefore = 0
  let lastReported = ''
  let quiet = deadlineIn(SILENT_MS)
  const check = async (): Promise<Health | undefined> => {
    const health = await asked.checkHealth().catch((error: unknown) => {
      // An election is in progress, or the quorum is lost. This counts as a failure only after the deadline.
      if (deadline.hasPassed) throw error
      return undefined
    })
    if (health === undefined) return undefined
    const own = problem(health)
    const { missingHistory } = health
    if (own === undefined && missingHistory !== undefined) {
      if (missingHistory < missingBefore && deadline.leftMs < SETTLE_MS) deadline = deadlineIn(SETTLE_MS)
      missingBefore = missingHistory
    }
    const problems = [...(own === undefined ? [] : [own]), ...health.problems]
    if (problems.length === 0 || deadline.hasPassed) return { ...health, problems }
    const message = describe(problems)
    if (quiet.hasPassed && message !== lastReported) {
      quiet = deadlineIn(SILENT_MS)
      lastReported = message
      asked.onProgress?.(`waits: ${message}`)
    }
    return undefined
  }
  return (await poll(check, { until: Boolean, everyMs: POLL_MS }))!
}

/** Joins problems, some of which are whole sentences, for use inside a message. */
function describe(problems: readonly string[]): string {
  return problems.map((problem) => problem.replace(/\.$/, '')).join('; ')
}

/** Builds an error with the cause, the servers already restarted, and the command that continues the restart. */
function stopped(error: unknown, ids: readonly NodeId[], remaining: ReadonlySet<NodeId>): ExitError {
  const exitCode = error instanceof ExitError ? error.exitCode : EXIT.error
  const done = ids.filter((id) => !remaining.has(id))
  const message = done.length === 0 ? 'no server was restarted' : `already restarted: ${done.join(', ')}`
  return new ExitError(
    exitCode,
    `the restart stopped: ${messageOf(error)} (${message}). Check the server's log and "${printedCommand('status')}"; once the cluster is healthy, continue with: ${printedCommand(`restart ${[...remaining].join(' ')}`)}`,
  )
}
