// The toolkit for scenarios in which hosts are slow rather than dead: a steady writer, and ways to slow a host down.
import type { EpochSummary, NodeId } from '@coppice/protocol'
import { type Host, type ReplicaHost, check, type Plan } from '@coppice/sim/internal/kit'
import { checkEpochRate, checkLatency, checkOnlySickRemoved, type TimedWrite } from './progress.ts'
import { scripted, type Script } from './script.ts'
import type { Scenario } from '../directed/index.ts'

/** The latency of nearly all writes in a healthy simulated cluster, whose disks and links have long tails, in ms. */
const HEALTHY_MS = 50
const HEALTHY_PART = 0.9
const KEYS = 16

/** One client that starts a write at a fixed interval, whether or not its earlier writes were answered. */
export class SteadyWriter {
  readonly #s: Script
  readonly #begunAt: number
  readonly #firstEpoch: number
  readonly #writes: { at: number; tookMs: number }[] = []

  constructor(s: Script, everyMs = 25, bytes = 0) {
    this.#s = s
    const { kernel } = s.c
    this.#begunAt = kernel.now
    this.#firstEpoch = s.c.oracle.registers.epoch
    const client = s.client('steady')
    const write = async (): Promise<void> => {
      const timed = { at: kernel.now, tookMs: Infinity }
      const ending = await client.put(`k${this.#writes.push(timed) % KEYS}`, undefined, bytes)
      if (ending === 'ok') timed.tookMs = kernel.now - timed.at
    }
    repeat(s, everyMs, () => client.host.run(() => void write()))
  }

  /** The writes that have had time to finish. An unanswered write has taken forever. */
  #before(ms: number): readonly TimedWrite[] {
    return this.#writes.filter(({ at }) => at < this.#s.c.kernel.now - ms)
  }

  /** The epoch in which the writer started, and all later ones. */
  get history(): readonly EpochSummary[] {
    return this.#s.c.oracle.registers.newest!.history.filter(({ epoch }) => epoch >= this.#firstEpoch)
  }

  /** Waits two seconds, in which writes must be as fast as in a healthy cluster (I18). */
  async checkHealthy(): Promise<void> {
    const from = this.#s.c.kernel.now
    await this.#s.sleep(2_000)
    checkLatency(this.#before(HEALTHY_MS), from, HEALTHY_PART, HEALTHY_MS)
  }

  /** Like `checkHealthy`, but gives the cluster up to `ms` to get there. */
  async checkRecovers(ms: number): Promise<void> {
    const { kernel } = this.#s.c
    for (const end = kernel.now + ms; kernel.now < end;) {
      const from = kernel.now
      await this.#s.sleep(2_000)
      if (this.#before(HEALTHY_MS).every(({ at, tookMs }) => at < from || tookMs <= HEALTHY_MS)) return
    }
    await this.checkHealthy()
  }

  /** No write since `from` has waited for longer than `boundMs` (I18). */
  checkLongest(from: number, boundMs: number): void {
    checkLatency(this.#before(boundMs), from, 1, boundMs)
  }

  /** There were few epochs (I16), and they removed only servers in `sick` (I17). */
  checkEpochs(...sick: NodeId[]): void {
    checkOnlySickRemoved(this.history, sick)
    checkEpochRate(this.history, this.#s.c.kernel.now - this.#begunAt)
  }
}

/** A scenario whose faults last for as long as its script runs. */
export function untilDone(name: string, body: (s: Script) => Promise<void>, plan: Partial<Plan> = {}): Scenario {
  return scripted(name, (s) => body(s).then(() => s.c.healNow()), { healMs: 60_000, ...plan })
}

/** Calls `act` now and every `everyMs`, until the returned function is called or the faults end. */
export function repeat(s: Script, everyMs: number | (() => number), act: () => void): () => void {
  let isOver = false
  const again = (): void => {
    if (isOver || s.c.healed || s.c.kernel.now >= s.c.plan.healMs) return
    act()
    s.c.kernel.after(typeof everyMs === 'number' ? everyMs : everyMs(), again)
  }
  again()
  return () => (isOver = true)
}

/** Stops the host for 300 ms of every 500, as on an overcommitted virtual machine. Returns the cure. */
export function stall(s: Script, host: Host): () => void {
  return repeat(s, 500, () => host.pause(300, false))
}

/** Removes the long tails from the delays of all links and disks, as on quiet hosts in one rack. */
export function steady({ c }: Script): void {
  c.network.hasTail = false
  for (const { disk } of [...c.replicas, ...c.configs]) disk.hasTail = false
}

/**
 * Starves all servers, as on one overloaded machine: each stands still most of the time, usually briefly, and
 * sometimes for longer than the failure timeout.
 */
export function starveAll(s: Script): () => void {
  const { random } = s.c
  const starve = (host: Host): (() => void) =>
    repeat(
      s,
      () => random.between(20, 200),
      () => host.pause(random.chance(0.02) ? random.between(1_000, 1_800) : random.between(20, 250), false),
    )
  const ends = s.c.hosts.map(starve)
  return () => ends.forEach((end) => end())
}

/**
 * Makes member number `place` sick. Within ten seconds writes must be as fast as ever, although there is no spare. The
 * server must stay out while it is sick, and return once it is cured.
 */
export function sickMember(
  name: string,
  place: number,
  cause: RegExp,
  sicken: (s: Script, host: ReplicaHost) => () => void,
): Scenario {
  const body = async (s: Script): Promise<void> => {
    const writer = new SteadyWriter(s, 100)
    const sick = s.members[place]!
    const cure = sicken(s, sick)
    await s.sleep(10_000)
    await writer.checkHealthy()
    const { detail } = writer.history.at(-1)!
    check(cause.test(detail), 'I17', () => `the history names the wrong cause: ${detail}`)
    await s.sleep(3_000)
    check(writer.history.length === 2, 'I16', () => `${sick.id} was taken back while it was sick`)
    cure()
    // Two random long delays look like packet loss, for which a server on probation rightly stays out longer (S5).
    steady(s)
    check(await s.until(() => s.members.includes(sick), 9_000), 'I18', () => `${sick.id} is cured, but stays out`)
    writer.checkEpochs(sick.id)
  }
  return untilDone(name, body)
}

export function slowLink(s: Script, { id }: ReplicaHost): () => void {
  s.c.network.delayByHost.set(id, 150)
  return () => s.c.network.delayByHost.delete(id)
}
