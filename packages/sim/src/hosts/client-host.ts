// One simulated client process. It provides the clock, randomness and dialers that portable client code needs. After a
// crash, none of the client's code runs any more.
import type { ClerkPorts } from '@coppice/clerk/core'
import type { Caller, ClientLink, Clock, Dialer } from '@coppice/protocol'
import type { NodeClock } from '../kernel/clock.ts'
import type { Kernel } from '../kernel/kernel.ts'
import { Link } from '../kernel/links.ts'
import type { LinkClient, LinkServer } from '../kernel/links.ts'
import type { Network } from '../kernel/network.ts'
import type { Prng } from '../kernel/prng.ts'
import type { Trace } from '../kernel/trace.ts'

/**
 * The minimum delay of a timer, as with real timers. A timer without any delay would never let the simulated clock
 * advance.
 */
const SHORTEST_TIMER_MS = 0.001

/** The longest ttl of a lock, a session or a cache in a workload. */
const MAX_BELIEF_MS = 1_200

export class ClientHost implements LinkClient {
  readonly id: string
  readonly clock: Clock
  readonly random: Prng
  alive = true
  readonly speaks: number
  readonly caller: Caller | undefined
  readonly #kernel: Kernel
  readonly #network: Network
  readonly #trace: Trace
  readonly #serverAt: (address: string) => LinkServer | undefined
  readonly #links = new Set<Link>()
  #pausedUntil = 0
  readonly #nodeClock: NodeClock
  readonly #onJump = new Set<() => void>()

  constructor(
    id: string,
    nodeClock: NodeClock,
    random: Prng,
    speaks: number,
    network: Network,
    trace: Trace,
    serverAt: (address: string) => LinkServer | undefined,
    caller?: Caller,
  ) {
    this.id = id
    this.random = random
    this.speaks = speaks
    this.caller = caller
    this.#kernel = network.kernel
    this.#network = network
    this.#trace = trace
    this.#serverAt = serverAt
    this.#nodeClock = nodeClock
    this.clock = {
      now: () => nodeClock.now(),
      latest: () => nodeClock.latest(),
      get doubtMs() {
        return nodeClock.doubtMs
      },
      onJump: (run) => {
        this.#onJump.add(run)
        return () => this.#onJump.delete(run)
      },
      after: (delayMs, run) => {
        let cancelled = false
        const event = this.#kernel.after(Math.max(nodeClock.trueDuration(delayMs), SHORTEST_TIMER_MS), () => {
          this.run(() => {
            if (!cancelled) run()
          })
        })
        return () => {
          cancelled = true
          event.cancelled = true
        }
      },
      endOfTurn: (run) => {
        this.#kernel.endOfTurn(() => {
          if (this.alive) run()
        })
      },
    }
  }

  /**
   * Runs an event of this client. The event is delayed if the client is paused, and dropped if the client has crashed.
   */
  run(event: () => void): void {
    if (!this.alive) return
    const { now } = this.#kernel
    if (now < this.#pausedUntil) {
      this.#kernel.at(this.#pausedUntil, () => this.run(event))
      return
    }
    this.#kernel.touchClients()
    event()
  }

  /**
   * Suspends the host, which stops its monotonic clock. If `isNotified` is true, the host's wall clock reveals the suspension
   * afterwards.
   */
  sleeps(ms: number, isNotified: boolean): void {
    if (!this.alive || this.#kernel.now < this.#pausedUntil) return
    this.pause(ms)
    this.#kernel.after(ms, () => {
      this.#nodeClock.wake(ms, isNotified, MAX_BELIEF_MS)
      // Notify the client of the clock jump after a short delay. Client code that reads the clocks earlier detects the
      // jump itself.
      if (isNotified) this.#kernel.after(this.random.between(0, 50), () => this.run(() => this.#jumped()))
    })
  }

  #jumped(): void {
    for (const run of [...this.#onJump]) run()
  }

  /**
   * Whether the client may be relying on an expired lock, session or cached value, because its host was suspended and
   * no clock revealed that.
   */
  get deceived(): boolean {
    return this.#nodeClock.deceived
  }

  pause(ms: number): void {
    this.note(`pause ${ms.toFixed(0)} ms`)
    this.#pausedUntil = this.#kernel.now + ms
  }

  /** Kills the process. Its promises never settle, and its connections close. */
  crash(): void {
    this.note('client crash')
    for (const link of this.#links) link.close()
    this.alive = false
  }

  /** Every link that this client has dialled. */
  get links(): readonly Link[] {
    return [...this.#links]
  }

  resetLinksTo(serverId: string): void {
    for (const link of this.#links) if (link.serverId === serverId) link.break('reset')
  }

  note(text: string): void {
    if (this.#trace.enabled) this.#trace.line(this.#kernel.now, this.id, `** ${text}`)
  }

  get ports(): ClerkPorts {
    const dialer: Dialer<never, never> = { dial: (address) => this.dial(address) as ClientLink<never, never> }
    return {
      clock: this.clock,
      random: () => this.random.next(),
      configDialer: dialer as never,
      replicaDialer: dialer as never,
    }
  }

  dial(address: string): Link {
    const link = new Link(this.#network, this, this.#serverAt(address))
    this.#links.add(link)
    return link
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.after(ms, resolve)
    })
  }
}
