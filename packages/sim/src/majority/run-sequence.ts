// Runs one sequence of events on a new cluster, without an operator.
import type { SimPorts } from '../cluster.js'
import { Prng } from '../kernel/prng.js'
import { Trace } from '../kernel/trace.js'
import { setTraps } from '../kernel/traps.js'
import { Violation } from '../kernel/violation.js'
import { Fleet } from './fleet.js'
import { Judge } from './judge.js'
import { parseSequence, type HostEvent } from './sequence.js'
import type { Directory, SupervisedHost } from './supervised-host.js'

/** Several failure timeouts, in ms. */
const STALL_MS = 4_000

/** @internal The options of `runSequence`. */
export interface SequenceOptions {
  readonly ports: SimPorts
  /** Decides the delays, whether a crash is a power cut, and the age of an older disk. Default: 1. */
  readonly seed?: number
  /** Records the events of hosts and cores, or also every input and effect. */
  readonly trace?: 'events' | 'steps' | undefined
}

/** @internal The result of `runSequence`. */
export interface SequenceResult {
  /** `after` lists the events up to the violation. */
  readonly violation: { readonly invariant: string; readonly message: string; readonly after: string } | undefined
  readonly transcript: readonly string[]
  /** How often an intact majority had to serve, and did. */
  readonly checks: number
  /** The longest simulated time that this took. */
  readonly slowestMs: number
}

/** @internal Runs the events, and then starts the stopped hosts one by one. A violation is returned in the result. */
export async function runSequence(sequence: string, options: SequenceOptions): Promise<SequenceResult> {
  const { layout, events } = parseSequence(sequence)
  const seed = [...sequence].reduce((hash, char) => (hash * 31 + char.charCodeAt(0)) >>> 0, options.seed ?? 1)
  const trace = new Trace(options.trace !== undefined, true)
  const player = new Player(new Fleet(layout, new Prng(seed), options.ports, trace, options.trace === 'steps'))
  const removeTraps = setTraps()
  let violation: SequenceResult['violation']
  try {
    await player.play(events)
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    violation = { invariant: error.invariant, message: error.message, after: player.played.join(' ') }
  } finally {
    removeTraps()
  }
  return { violation, transcript: trace.lines(), ...player.judge.stats }
}

class Player {
  readonly judge: Judge
  readonly played: string[] = []
  readonly #fleet: Fleet
  /** For each rollback that is still to come, the snapshots from which it can start. */
  readonly #snapshots = new Map<HostEvent, Directory[]>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.judge = new Judge(fleet)
  }

  async play(events: readonly HostEvent[]): Promise<void> {
    const fleet = this.#fleet
    await fleet.form(this.judge.observer)
    await this.judge.check()
    for (const event of events) if (event.kind === 'rollback') this.#snapshots.set(event, [])
    await this.#check()
    for (const event of events) await this.#step(event)
    if (events.at(-1)?.nextAfterMs !== undefined) await this.#check()
    for (const { number, state } of fleet.random.shuffle(fleet.hosts))
      if (state === 'down')
        await this.#step({ text: `start${number}`, kind: 'start', host: number, nextAfterMs: undefined })
    // The last host has joined only after the reads of its step.
    await this.#check()
  }

  async #step(event: HostEvent): Promise<void> {
    const fleet = this.#fleet
    const host = fleet.hosts[event.host - 1]!
    if (event.kind !== 'crash') await fleet.until(Infinity, () => !isBusy(host))
    this.played.push(event.text)
    fleet.note(`host ${event.host}`, `== ${event.kind}`)
    this.#apply(event, host)
    if (event.nextAfterMs !== undefined) return this.#writeFor(event.nextAfterMs)
    if (event.kind === 'stall') await this.#writeFor(STALL_MS)
    await this.#check()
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
        return host.start()
      case 'move':
        host.moves++
        return host.start()
      case 'rollback':
        host.directory = random.pick(this.#snapshots.get(event)!)
        this.#snapshots.delete(event)
        for (const writes of this.judge.groups) writes.onRollback()
        return host.start()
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
