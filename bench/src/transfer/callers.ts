// Clients that write or read at a steady rate, and record the longest time without any reply. Each client has its own
// clerk, starts its calls at planned times, and waits for one call before it starts the next.
import { Histogram } from '@coppice/cli/bench'
import { connect } from '@coppice/vkv'
import type { Db } from '@coppice/vkv'

const encoder = new TextEncoder()

export interface Gaps {
  /** The longest time between two replies to any of the clients, in ms. */
  readonly gapMs: number
  /** The time at which that gap ended, in ms from the start. */
  readonly gapEndedMs: number
  /** The longest duration of any call from its planned start, in ms. */
  readonly slowestMs: number
  /** These latencies also count from the planned start. */
  readonly latencies: Histogram
  readonly calls: number
  readonly perSecond: number
}

export interface CallersOptions {
  readonly what: 'writes' | 'reads'
  readonly clients: number
  readonly perSecond: number
  /** Keys that the load generator has written. */
  readonly keys: number
  readonly valueBytes: number
}

export class Callers {
  readonly #dbs: readonly Db[]
  readonly #everyMs: number
  readonly #keys: number
  readonly #what: CallersOptions['what']
  readonly #value: Uint8Array
  #running = true
  #begunAt = performance.now()
  #answeredAt = performance.now()
  #gapMs = 0
  #gapEndedMs = 0
  #latencies = new Histogram()
  #calls = 0
  readonly failures: string[] = []

  private constructor(dbs: readonly Db[], { what, perSecond, keys, valueBytes }: CallersOptions) {
    this.#dbs = dbs
    this.#what = what
    this.#everyMs = (dbs.length * 1_000) / perSecond
    this.#keys = keys
    this.#value = new Uint8Array(valueBytes).fill(7)
    dbs.forEach((db, i) => void this.#call(db, i))
  }

  static async start(addresses: readonly string[], options: CallersOptions): Promise<Callers> {
    const { clients } = options
    const dbs = await Promise.all(Array.from({ length: clients }, () => connect(addresses, { timeout: '60s' })))
    return new Callers(dbs, options)
  }

  /** Returns the results since the previous call. */
  take(): Gaps {
    const now = performance.now()
    const perSecond = (this.#calls * 1_000) / (now - this.#begunAt)
    const latencies = this.#latencies
    const gaps = {
      gapMs: this.#gapMs,
      gapEndedMs: this.#gapEndedMs,
      slowestMs: latencies.maxMs,
      latencies,
      calls: this.#calls,
      perSecond,
    }
    this.#gapMs = this.#gapEndedMs = this.#calls = 0
    this.#latencies = new Histogram()
    this.#begunAt = now
    return gaps
  }

  async stop(): Promise<void> {
    this.#running = false
    await Promise.all(this.#dbs.map((db) => db.close()))
  }

  async #call(db: Db, client: number): Promise<void> {
    const kv = db.kv.bytes
    let plannedAt = performance.now() + (this.#everyMs * client) / this.#dbs.length
    for (let n = 0; this.#running; n++) {
      const waitMs = plannedAt - performance.now()
      if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs))
      const key = encoder.encode(this.#nameOf(Math.floor(Math.random() * this.#keys)))
      try {
        if (this.#what === 'writes') await kv.put(key, this.#value)
        else await kv.get(key)
      } catch (error) {
        if (this.#running) this.failures.push((error as Error).message)
        return
      }
      const now = performance.now()
      if (now - this.#answeredAt > this.#gapMs) {
        this.#gapMs = now - this.#answeredAt
        this.#gapEndedMs = now - this.#begunAt
      }
      this.#latencies.record(now - plannedAt)
      this.#answeredAt = now
      this.#calls++
      plannedAt = Math.max(plannedAt + this.#everyMs, now)
    }
  }

  /** The name of a key that the load generator has written. */
  #nameOf(key: number): string {
    return `bench/${this.#value.length}/${String(key).padStart(9, '0')}`
  }
}
