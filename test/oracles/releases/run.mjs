// Runs one program in an embedded cluster, and records what the program observes.
//
// A step lasts for its `forMs` of virtual time, whether or not its call has ended. A call that waits therefore runs
// beside the later steps, and a slow call cannot shift them. A step without `forMs` lasts as long as its call.
import { seeded } from '../../kit/random.mjs'
import { now, onVirtualClock, sleep, sleepUntil } from './clock.mjs'
import { injectFault } from './faults.mjs'
import { KINDS } from './kinds.mjs'
import { outcomeOf } from './outcome.mjs'
import { usage } from './schemas.mjs'

/** The timing of production, which costs less per virtual second than that of an embedded cluster. */
const TIMING = {
  params: { leaseMs: 450, renewMs: 150, failMs: 1_000, sealWaitMs: 50 },
  election: { heartbeatMs: 200, stepDownMs: 2_000, timeoutMs: 600 },
}
/**
 * A single replica gets no faults, and its heartbeats would otherwise take most of the processor time. Releases before
 * 0.7.0 refuse watches at times if renewals are over 3 s apart.
 */
const SLOW_TIMING = {
  params: { leaseMs: 15_000, renewMs: 2_000, failMs: 30_000, sealWaitMs: 50 },
  election: { heartbeatMs: 5_000, stepDownMs: 30_000, timeoutMs: 10_000 },
}
const LIMIT_MS = 3_600_000
/** The state is read this long before the next step. */
const PROBE_MS = 50

class Run {
  observations = []
  /** The clients by name. */
  clients = new Map()
  /** The names of the clients that were killed. They observe nothing any more. */
  killed = new Set()
  /** Functions that run after the cluster has closed. */
  cleanups = []
  originMs = 0
  hasEnded = false

  constructor(sdk, program) {
    this.sdk = sdk
    this.program = program
  }

  async start(options = {}) {
    const { replicas } = this.program
    this.cluster = await this.sdk.startEmbedded({ ...(replicas > 1 ? TIMING : SLOW_TIMING), replicas, ...options })
    for (const name of this.program.clients) this.clients.set(name, await this.cluster.connect({ name }))
  }

  /** The virtual time since the first step. */
  get elapsedMs() {
    return Math.round(now() - this.originMs)
  }

  /**
   * Records an observation, which is compared with the one of the same `id` in the other release.
   * - `scopes` names what the observation depends on, such as a key. After a difference, its scopes are not compared.
   * - `value` must be equal in both releases, `ms` must be close, and `calls` must not grow by much.
   * - `note` is not compared. It helps to read a report and to recognize a listed difference.
   * - `isChoice` marks what Coppice is free to choose. A difference in it only ends the comparison of its scopes.
   */
  observe(id, scopes, fields) {
    if (!this.hasEnded) this.observations.push({ id, scopes, atMs: this.elapsedMs, ...structuredClone(fields) })
  }

  /** Runs `work`, and observes how often it calls the schemas. */
  async countCalls(step, scopes, work) {
    const before = usage.calls
    await work()
    if (this.program.countsCalls)
      this.observe(`step ${step.id}, calls`, scopes, { step: step.id, value: {}, calls: usage.calls - before })
  }

  /** Observes the outcome of a step's call and the time that it takes. Returns the outcome. */
  async call(step, scopes, work, suffix = '') {
    const beganAt = now()
    const { value, note } = await outcomeOf(work)
    const fields = { step: step.id, value, note, ms: Math.round(now() - beganAt) }
    if (!this.killed.has(step.client)) this.observe(`step ${step.id}${suffix}`, scopes, fields)
    return value
  }
}

/** Returns the observations. Runs with different `schedule` numbers differ in random choices and in the phase of timers. */
export function runProgram(sdk, program, schedule) {
  const seed = program.seed * 64 + schedule
  return onVirtualClock(seed, LIMIT_MS, async () => {
    const run = new Run(sdk, program)
    const { act, probe, finish } = await KINDS[program.kind].start(run)
    await sleep(1_000 + 1_000 * seeded(seed)())
    let dueMs = (run.originMs = Math.floor(now()))
    for (const step of program.steps) {
      if (step.fault !== undefined) await injectFault(run, step)
      // A rejection is a fault of this oracle or of the cluster, and ends the process.
      const acting = step.action === undefined || run.killed.has(step.client) ? undefined : act(step)
      if (step.forMs === undefined) {
        await acting
        dueMs = Math.floor(now())
        continue
      }
      dueMs += step.forMs
      if (probe !== undefined) {
        await sleepUntil(dueMs - PROBE_MS)
        void probe(step)
      }
      await sleepUntil(dueMs)
    }
    await finish?.()
    run.hasEnded = true
    await run.cluster.close()
    for (const cleanup of run.cleanups) await cleanup()
    return run.observations
  })
}
