// Runs one sequence of events on a new cluster, without an operator.
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { type SimPorts, Prng, Trace, setTraps, Violation } from '@coppice/sim/internal/kit'
import { Fleet } from './fleet.ts'
import { Judge } from './judge.ts'
import { LOSE_ANY, parseSequence, type ClusterEvent, type HostEvent, type SequenceEvent } from './sequence.ts'
import type { Directory, SupervisedHost } from './supervised-host.ts'
import { loseHosts } from './tolerance.ts'

/** Several failure timeouts, in ms. */
const STALL_MS = 4_000
/** The free space of a full disk, as a part of the watermark: a little short, or so short that a member is removed. */
const FULL_PARTS = [0.9, 0.3]

/** The options of `runSequence`. */
export interface SequenceOptions {
  readonly ports: SimPorts
  /** Decides the delays, whether a crash is a power cut, and the age of an older disk. Default: 1. */
  readonly seed?: number
  /** Records the events of hosts and cores, or also every input and effect. */
  readonly trace?: 'events' | 'steps' | undefined
}

/** The result of `runSequence`. */
export interface SequenceResult {
  /** `after` lists the events up to the violation. */
  readonly violation: { readonly invariant: string; readonly message: string; readonly after: string } | undefined
  readonly transcript: readonly string[]
  /** How often an intact majority had to serve, and did. */
  readonly checks: number
  /** The longest simulated time that this took. */
  readonly slowestMs: number
  /** The number of sets of hosts that were lost after `loseAny`. */
  readonly losses: number
}

/** Runs the events, and then starts the stopped hosts one by one. A violation is returned in the result. */
export async function runSequence(sequence: string, options: SequenceOptions): Promise<SequenceResult> {
  for (let trial = 0; ; trial++) {
    const { sets, ...result } = await runTrial(sequence, options, trial)
    if (result.violation !== undefined || trial + 1 >= sets) return { ...result, losses: sets }
  }
}

/** The trials of one sequence are the same until hosts are lost, because the seed determines the run. */
async function runTrial(
  sequence: string,
  options: SequenceOptions,
  trial: number,
): Promise<Omit<SequenceResult, 'losses'> & { sets: number }> {
  const { layout, events, losesAny } = parseSequence(sequence)
  const seed = [...sequence].reduce((hash, char) => (hash * 31 + char.charCodeAt(0)) >>> 0, options.seed ?? 1)
  const trace = new Trace(options.trace !== undefined, true)
  const player = new Player(new Fleet(layout, new Prng(seed), options.ports, trace, options.trace === 'steps'))
  const removeTraps = setTraps()
  let violation: SequenceResult['violation']
  let sets = 0
  try {
    await player.play(events)
    if (losesAny) sets = await player.lose(trial)
    else await player.startAll()
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    violation = { invariant: error.invariant, message: error.message, after: player.played.join(' ') }
  } finally {
    removeTraps()
  }
  return { violation, transcript: trace.lines(), sets, ...player.judge.stats }
}

class Player {
  readonly judge: Judge
  readonly played: string[] = []
  readonly #fleet: Fleet
  /** For each rollback that is still to come, the snapshots from which it can start. */
  readonly #snapshots = new Map<HostEvent, Directory[]>()
  /** The addresses that hosts have left, oldest first. */
  readonly #formerIps: string[] = []

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.judge = new Judge(fleet)
  }

  async play(events: readonly SequenceEvent[]): Promise<void> {
    const fleet = this.#fleet
    await fleet.form(this.judge.observer)
    await this.judge.check()
    for (const event of events) if (event.kind === 'rollback') this.#snapshots.set(event, [])
    await this.#check()
    for (const event of events) await this.#step(event)
    if (events.at(-1)?.nextAfterMs !== undefined) await this.#check()
  }

  lose(trial: number): Promise<number> {
    this.played.push(LOSE_ANY)
    return loseHosts(this.#fleet, this.judge, trial, (host) => {
      this.#fleet.note(`host ${host.number}`, '== is lost')
      this.#apply({ text: '', kind: 'crash', host: host.number, nextAfterMs: 0 }, host)
    })
  }

  async startAll(): Promise<void> {
    const fleet = this.#fleet
    for (const { number, state } of fleet.random.shuffle(fleet.hosts))
      if (state === 'down')
        await this.#step({ text: `start${number}`, kind: 'start', host: number, nextAfterMs: undefined })
    // The last host has joined only after the reads of its step.
    await this.#check()
  }

  async #step(event: SequenceEvent): Promise<void> {
    this.played.push(event.text)
    if ('host' in event) await this.#onHost(event)
    else await this.#onCluster(event)
    if (event.nextAfterMs !== undefined) return this.#writeFor(event.nextAfterMs)
    if (event.kind === 'stall') await this.#writeFor(STALL_MS)
    await this.#check()
  }

  async #onHost(event: HostEvent): Promise<void> {
    const fleet = this.#fleet
    const host = fleet.hosts[event.host - 1]!
    if (event.kind !== 'crash') await fleet.until(Infinity, () => !isBusy(host))
    fleet.note(`host ${event.host}`, `== ${event.kind}`)
    this.#apply(event, host)
    this.judge.condition.onEvent()
  }

  async #onCluster(event: ClusterEvent): Promise<void> {
    const fleet = this.#fleet
    const hosts = fleet.random.shuffle(fleet.hosts)
    const on = (kind: HostEvent['kind'], { number }: SupervisedHost): Promise<void> =>
      this.#onHost({ text: '', kind, host: number, nextAfterMs: 0 })
    switch (event.kind) {
      case 'size':
        // Hosts that have lost each other cannot be resized.
        if (!this.judge.condition.holds) return
        this.judge.condition.onMembers([])
        return fleet.resize(event.size)
      case 'fillAll':
      case 'freeAll':
        for (const host of hosts) await on(event.kind === 'fillAll' ? 'fill' : 'free', host)
        return
      case 'rebootAll':
        for (const kind of ['crash', 'start'] as const) for (const host of hosts) await on(kind, host)
        return
      case 'restartAll':
      case 'renumberAll':
        // Like a script, this goes on as soon as a host has registered, whether or not it is a member again.
        for (const host of hosts) {
          await on('stop', host)
          await on(event.kind === 'restartAll' ? 'start' : 'move', host)
          await this.judge.meet()
        }
    }
  }

  /** Starts a host, at a new address if another host has taken its own. */
  #start(host: SupervisedHost): void {
    if (this.#fleet.hosts.some((other) => other !== host && other.state !== 'down' && other.ip === host.ip))
      host.moveTo()
    host.start()
  }

  #move(host: SupervisedHost, ip?: string): void {
    this.#formerIps.push(host.ip)
    host.moveTo(ip)
    host.start()
  }

  /** The address of a host that is down, or else the last one that a host has left, if there is one. */
  #unusedIp(host: SupervisedHost): string | undefined {
    const { hosts } = this.#fleet
    const taken = hosts.filter((other) => other === host || other.state !== 'down').map(({ ip }) => ip)
    return [...this.#formerIps, ...hosts.map(({ ip }) => ip)].findLast((ip) => !taken.includes(ip))
  }

  #apply(event: HostEvent, host: SupervisedHost): void {
    const { random } = this.#fleet
    switch (event.kind) {
      case 'stop':
        return host.stop()
      case 'crash':
        if (random.chance(0.5)) return host.kill()
        this.#fleet.note(`host ${event.host}`, '== has no power')
        return host.cutPower()
      case 'stall':
        return host.servers.forEach((server) => server.pause(STALL_MS, false))
      case 'start':
        return this.#start(host)
      case 'move':
        return this.#move(host)
      case 'reuse':
        return this.#move(host, this.#unusedIp(host))
      case 'fill':
        return host.setFreeBytes(random.pick(FULL_PARTS) * FREE_DISK_WATERMARK_BYTES)
      case 'close':
      case 'open':
        host.isClosed = event.kind === 'close'
        return
      case 'free':
        return host.setFreeBytes()
      case 'rollback':
        host.directory = random.pick(this.#snapshots.get(event)!)
        this.#snapshots.delete(event)
        this.judge.condition.rollbacks++
        for (const writes of this.judge.groups) writes.onRollback()
        return this.#start(host)
    }
  }

  /** A write may still be in flight at the end. */
  async #writeFor(ms: number): Promise<void> {
    if (ms === 0) return
    const fleet = this.#fleet
    const end = fleet.kernel.now + ms
    await fleet.complete(Promise.all(this.judge.groups.map((writes) => writes.probe(ms))))
    if (fleet.kernel.now < end) await fleet.sleep(end - fleet.kernel.now)
  }

  /** Snapshots are taken before the judge's writes, and kept if those succeed, so that each lacks a write. */
  async #check(): Promise<void> {
    const { hosts } = this.#fleet
    await this.#fleet.until(Infinity, () => !hosts.some(isBusy))
    const taken = [...this.#snapshots].flatMap(([event, snapshots]) => {
      const host = hosts[event.host - 1]!
      if (host.state !== 'running') return []
      const copy = host.copyDirectory()
      this.judge.condition.onCopied(host.directory, copy)
      return [{ snapshots, copy }]
    })
    if (await this.judge.check()) for (const { snapshots, copy } of taken) snapshots.push(copy)
  }
}

function isBusy({ state, servers }: SupervisedHost): boolean {
  return state === 'stopping' || servers.some(({ alive, paused }) => alive && paused)
}
