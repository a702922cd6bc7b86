// Clients of vKV over a machine in memory, in virtual time: every call is delayed at random on its
// way there and back, so one seed is one interleaving. A crashed client hears nothing any more,
// while what it has sent may still arrive.
import { CoppiceError, type Change, type ClerkId, type Clock, type Random } from '@coppice/protocol'
import type {
  ReadAnswer,
  ReadOptions,
  Resolution,
  SubmitOptions,
  WatchFilter,
  WatchHandle,
  WatchHandler,
} from '@coppice/clerk/core'
import type { ClosableClerk, KvPorts, Mergeable } from '@coppice/vkv/core'
import { nodeText } from '@coppice/runtime'
import { DrivenMachine } from './machine-help.ts'
import { seeded as generatorOf } from '../../kit/random.mjs'

export function seeded(seed: number): Random {
  return generatorOf((seed + 1) * 0x9e3779b9)
}

interface Timer {
  readonly at: number
  readonly order: number
  run: (() => void) | undefined
}

/** Virtual time: `run` lets it pass until a promise has settled. */
export class World {
  readonly driven: DrivenMachine
  readonly random: Random
  readonly ports: KvPorts = { text: nodeText }
  now = 0
  #order = 0
  #timers: Timer[] = []

  constructor(seed: number, own?: readonly Mergeable[], historyBytes?: number) {
    this.driven = new DrivenMachine(own, historyBytes)
    this.random = seeded(seed)
  }

  after(delayMs: number, run: () => void): () => void {
    const timer: Timer = { at: this.now + delayMs, order: this.#order++, run }
    this.#timers.push(timer)
    return () => (timer.run = undefined)
  }

  /**
   * Lets time pass until the promise settles; a promise that nothing can settle any more is an
   * error.
   */
  async run<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const done = (): void => void (settled = true)
    promise.then(done, done)
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      if (settled) return promise
      if (!this.#next()) throw new Error('nothing is left that could settle this')
    }
  }

  /** Lets so much time pass. */
  async pass(ms: number): Promise<void> {
    await this.run(new Promise<void>((resolve) => void this.after(ms, resolve)))
  }

  #next(): boolean {
    this.#timers = this.#timers.filter((timer) => timer.run !== undefined)
    let next: Timer | undefined
    for (const t of this.#timers) {
      if (next === undefined || t.at < next.at || (t.at === next.at && t.order < next.order)) next = t
    }
    // What ends by time ends before anything later happens.
    const { dueAt } = this.driven.machine
    if (dueAt <= (next?.at ?? Infinity) && dueAt < Infinity) {
      this.now = Math.max(this.now, dueAt)
      this.driven.passTo(this.now)
      return true
    }
    if (next?.run === undefined) return false
    const run = next.run
    next.run = undefined
    this.now = Math.max(this.now, next.at)
    // The primary logs a tick when something ends by time.
    if (this.driven.machine.dueAt <= this.now) {
      this.driven.now = this.now
      this.driven.tick()
    }
    run()
    return true
  }

  client(): MemoryClerk {
    return new MemoryClerk(this)
  }
}

/** One that took no time at all would never let its clock go on. */
const SHORTEST_TIMER_MS = 0.001

export class MemoryClerk implements ClosableClerk {
  readonly clock: Clock
  readonly random: Random
  readonly timeoutMs: number = 60_000
  readonly clerkId: ClerkId = 1
  readonly configuration = undefined
  /**
   * Called with every operation before it is applied; an error is what the caller gets, after it
   * was applied when it says so.
   */
  onSubmit: ((operation: Uint8Array) => CoppiceError | undefined) | undefined
  submitted = 0
  /** Longest delay of one way, ms. */
  delayMs = 20
  /** Whether an answer has the oldest index that its query depends on, and not the newest of the log. */
  isExact = false
  #crashed = false
  #asleepAt = Infinity
  #sleptMs = 0
  /** When the latest write that asked to be ordered arrives. */
  #orderedAt = 0
  readonly #waiting: (() => void)[] = []
  readonly #jumps = new Set<() => void>()
  readonly #world: World

  constructor(world: World) {
    this.#world = world
    this.random = world.random
    const now = (): number => world.now - this.#sleptMs
    const after = (ms: number, run: () => void): (() => void) => {
      const at = now() + ms
      let cancelled = false
      const fire = (): void => {
        if (cancelled) return
        // Timers run on the clock that stood still.
        if (now() < at) world.after(Math.max(at - now(), SHORTEST_TIMER_MS), () => this.#awake(fire))
        else run()
      }
      const forget = world.after(ms, () => this.#awake(fire))
      return () => {
        cancelled = true
        forget()
      }
    }
    this.clock = {
      now,
      latest: () => world.now,
      get doubtMs() {
        return world.now - now()
      },
      onJump: (run) => {
        this.#jumps.add(run)
        return () => this.#jumps.delete(run)
      },
      after,
      endOfTurn: (run) => void world.after(0, run),
    }
  }

  /** Its machine sleeps: nothing of it runs any more, and its monotonic clock stands still. */
  sleep(): void {
    this.#asleepAt = this.#world.now
  }

  /** It goes on; `look` is the first that runs, before any timer and any message. */
  wake(look: () => void): void {
    this.#sleptMs += this.#world.now - this.#asleepAt
    this.#asleepAt = Infinity
    look()
    for (const run of [...this.#waiting.splice(0), ...this.#jumps]) run()
  }

  #awake(run: () => void): void {
    if (this.#crashed) return
    if (this.#asleepAt < Infinity) this.#waiting.push(run)
    else run()
  }

  /** From now on this client hears nothing and its timers are gone. */
  crash(): void {
    this.#crashed = true
  }

  now(): number {
    return this.#world.now
  }

  submit(operation: Uint8Array, options?: SubmitOptions): Promise<Uint8Array> {
    this.submitted++
    return this.#call(options, () => {
      this.#world.driven.passTo(this.#world.now)
      const error = this.onSubmit?.(operation)
      if (error !== undefined && error.outcome === 'not-applied') throw error
      const reply = this.#world.driven.apply(operation)
      if (error !== undefined) throw error
      return reply
    })
  }

  read(query: Uint8Array, options?: ReadOptions): Promise<Uint8Array> {
    return this.#call(options, () => {
      this.#world.driven.passTo(this.#world.now)
      return this.#world.driven.read(query).reply
    })
  }

  async readAnswer(query: Uint8Array, options?: ReadOptions): Promise<ReadAnswer> {
    const { driven } = this.#world
    let minIndex = 0
    const bytes = await this.#call(options, () => {
      driven.passTo(this.#world.now)
      const { reply, version } = driven.read(query)
      minIndex = (this.isExact ? version : driven.index) + 1
      return reply
    })
    return { bytes, ageMs: 0, epoch: 1, minIndex }
  }

  resolve(): Promise<Resolution> {
    return Promise.resolve({ outcome: 'unknown' })
  }

  /** Watches that are open. */
  watches = 0

  readonly #ends = new Set<(error: CoppiceError) => void>()

  /** Every watch that is open ends with this. */
  endWatches(error: CoppiceError): void {
    for (const end of [...this.#ends]) end(error)
  }

  /**
   * Tells of each change by itself, in order, a while after it was made; `from` the past is told at
   * once.
   */
  watch(filter: WatchFilter, handler: WatchHandler): WatchHandle {
    const { driven } = this.#world
    const { stream, topic, exact } = filter
    let open = true
    let last = this.#world.now
    const deliver = (run: () => void): void => {
      last = Math.max(last, this.#world.now + this.random() * this.delayMs)
      this.#world.after(last - this.#world.now, () => this.#awake(() => void (open && run())))
    }
    const listen = (change: Change): void => {
      const length = exact ? change.topic.length : topic.length
      const isOf = change.stream === stream && Buffer.compare(change.topic.subarray(0, length), topic) === 0
      if (isOf) deliver(() => handler.changes([change], change.index + 1))
    }
    this.watches++
    const end = (error: CoppiceError): void => {
      close()
      handler.end(error)
    }
    this.#ends.add(end)
    driven.listeners.add(listen)
    const from = filter.from ?? 0
    for (const change of driven.past) if (from > 0 && change.index >= from) listen(change)
    const next = driven.index + 1
    deliver(() => handler.synced?.(next))
    const close = (): void => {
      if (open) this.watches--
      open = false
      this.#ends.delete(end)
      driven.listeners.delete(listen)
    }
    return { close, consumed: () => undefined }
  }

  close(): Promise<void> {
    this.crash()
    return Promise.resolve()
  }

  #call(options: SubmitOptions | undefined, work: () => Uint8Array): Promise<Uint8Array> {
    if (this.#crashed) return new Promise(() => undefined)
    const delay = (): number => this.random() * this.delayMs
    return new Promise((resolve, reject) => {
      const fail = (code: 'TIMEOUT' | 'ABORTED'): void =>
        reject(new CoppiceError(code, { code, outcome: 'unknown', cause: options?.signal?.reason }))
      if (options?.signal?.aborted === true) return fail('ABORTED')
      options?.signal?.addEventListener('abort', () => fail('ABORTED'), { once: true })
      const timeout = this.clock.after(options?.timeoutMs ?? this.timeoutMs, () => fail('TIMEOUT'))
      let arrivesAt = this.#world.now + delay()
      if (options?.ordered === true)
        arrivesAt = this.#orderedAt = Math.max(arrivesAt, this.#orderedAt + SHORTEST_TIMER_MS)
      this.#world.after(arrivesAt - this.#world.now, () => {
        let answer: () => void
        try {
          const reply = work()
          answer = () => resolve(reply)
        } catch (error) {
          answer = () => reject(error as Error)
        }
        this.#world.after(delay(), () =>
          this.#awake(() => {
            timeout()
            answer()
          }),
        )
      })
    })
  }
}
