// Processes that share one lock, and a number that only the lock's holder may increment. The store uses fencing tokens
// to reject the writes of a holder whose lock has expired. No increment may therefore be lost, and the fencing tokens
// of successful writes must never decrease. No two processes may believe that they hold the lock at the same time, also
// if one of them was suspended and resumes. A `LockJournal` checks the changes that the lock's watchers receive.
import { CompactedError, CoppiceError, Writer } from '@coppice/protocol'
import { Db, type HeldLock } from '@coppice/vkv/core'
import { STREAM_LOCKS, writeLockTopic } from '@coppice/vkv/internal'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import { LockJournal } from './lock-journal.ts'
import type { ClientTasks } from './client-tasks.ts'

const LOCK = 'number'
const KEY = 'guarded-number'
const CLIENTS = 3

export class LockClients {
  readonly #tasks: ClientTasks
  readonly #journal = new LockJournal(LOCK)
  #names = 0
  /** The highest fencing token of an acknowledged write. */
  #fence = 0
  /**
   * The clients that have acquired the lock and not released it. Each lock object reports whether it is still valid.
   */
  readonly #holders = new Map<HeldLock, ClientHost>()
  #token = 0
  raised = 0
  #unknown = 0
  fenced = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  /** The number of times that the lock was granted to a waiter. */
  get grants(): number {
    return this.#journal.grants
  }
  /** The number of places in the queue that expired or were given up. */
  get lefts(): number {
    return this.#journal.lefts
  }

  start(): void {
    this.#watch()
    for (let i = 0; i < CLIENTS; i++) this.#spawn()
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }

  /**
   * Watches the lock for the whole run. The watch resumes automatically after every fault, and is restarted if changes
   * were compacted before their delivery.
   */
  #watch(): void {
    const { host, db } = this.#connect('journal')
    this.#tasks.run(host, async () => {
      for (let from = 1; from > 0;) from = await this.#watchFrom(from, db, host)
      await db.close()
    })
  }

  /**
   * Watches the lock, starting at index `from`. If changes are compacted before their delivery, returns the index at
   * which to continue. Returns 0 when the run has ended.
   */
  #watchFrom(from: number, db: Db, host: ClientHost): Promise<number> {
    const { bytes: text } = this.#tasks.cluster
    const topic = new Writer()
    writeLockTopic(topic, this.#tasks.cluster.text.encode(LOCK), new Uint8Array(0))
    return new Promise((resolve, reject) => {
      const watch = db.clerk.watch(
        { stream: STREAM_LOCKS, topic: topic.take(), exact: false, from },
        {
          changes: (batch) => {
            try {
              let bytes = 0
              for (const { index, kind, topic: of, payload, size } of batch) {
                bytes += size
                this.#journal.add(index, kind, text.latin1(of, 2 + LOCK.length, of.length), payload)
              }
              watch.consumed(bytes)
            } catch (error) {
              reject(error as Error)
            }
          },
          end: (error) => {
            if (!(error instanceof CompactedError)) return reject(error)
            this.#journal.gap()
            resolve(error.floor)
          },
        },
      )
      const look = (): void => {
        if (!this.#tasks.stopping) return void host.clock.after(100, look)
        watch.close()
        resolve(0)
      }
      look()
    })
  }

  #spawn(): void {
    const { host, db } = this.#connect('holder')
    const suspend = this.#names % 2 === 0
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        // Sometimes the process dies while it waits or holds the lock, and another one replaces it.
        if (host.random.chance(0.05))
          this.#tasks.cluster.kernel.after(host.random.between(1, 400), () => this.#die(host))
        try {
          // Most clients wait for longer than the run lasts, so a waiter that is never woken is detected at the end of
          // the run.
          const patience = host.random.chance(0.7) ? { timeout: 60_000 } : { wait: 3_000, timeout: 5_000 }
          const lock = await db.lock(LOCK, { ttl: 800, suspend, ...patience })
          this.#acquired(lock, host)
          // A suspended lock ends only if its holder ends it.
          await this.#raise(db, lock, host).catch(outcomeOf)
          // Now and then a holder dies before it releases.
          if (host.random.chance(0.1)) return this.#die(host)
          this.#holders.delete(lock)
          await lock.release({ timeout: 3_000 })
        } catch (error) {
          outcomeOf(error)
        }
        await host.sleep(host.random.exponential(80))
      }
      await db.close()
    })
  }

  #die(host: ClientHost): void {
    if (!host.alive) return
    this.#tasks.kill(host)
    if (!this.#tasks.stopping) this.#spawn()
  }

  #acquired(lock: HeldLock, host: ClientHost): void {
    // Ignore an outdated grant if the host was suspended undetected while the reply was in flight. The client cannot
    // know how old such a reply is.
    if (host.deceived && lock.token < this.#token) return
    for (const [other, client] of this.#holders) {
      // Exempt a client that cannot detect its lock's expiry, and so may still believe that it holds the lock. Only the
      // fencing token protects the data then, and the checks on the client's writes cover that.
      const deceived = this.#tasks.cluster.deceives(client)
      check(deceived || !other.valid, 'lock', () => {
        return `a holder with token ${other.token} believes in the lock while another got it with ${lock.token}`
      })
    }
    check(lock.token > this.#token, 'lock', () => `token ${lock.token} was given out after ${this.#token}`)
    this.#token = lock.token
    this.#holders.clear()
    this.#holders.set(lock, host)
    lock.onState((state) => {
      check(state !== 'held' || lock.token === this.#token || this.#tasks.cluster.deceives(host), 'lock', () => {
        return `a holder with token ${lock.token} resumed after another got the lock with ${this.#token}`
      })
    })
  }

  async #raise(db: Db, lock: HeldLock, host: ClientHost): Promise<void> {
    for (let i = 0; i < 3; i++) {
      const before = await db.kv.get(KEY, { timeout: 3_000 })
      // A holder that sleeps until its lock has expired must find that its writes are refused.
      if (host.random.chance(0.1)) await host.sleep(1_200)
      const floor = this.#fence
      this.#unknown++
      try {
        await lock.kv.put(KEY, String(Number(before ?? '0') + 1), { timeout: 3_000 })
        check(lock.token >= floor, 'lock', () => `a write with fence ${lock.token} succeeded after one with ${floor}`)
        this.#fence = Math.max(this.#fence, lock.token)
        this.#unknown--
        this.raised++
      } catch (error) {
        const outcome = outcomeOf(error)
        if (outcome === 'not-applied') this.#unknown--
        if (error instanceof CoppiceError && error.code === 'FENCED') this.fenced++
        return
      }
    }
  }

  /**
   * Checks at the end that the number equals the acknowledged increments, plus at most those with an unknown outcome.
   */
  finish(boundMs: number): void {
    const { host, db } = this.#connect('counter')
    this.#tasks.run(host, async () => {
      const value = Number((await db.kv.get(KEY, { timeout: boundMs })) ?? '0')
      check(value >= this.raised && value <= this.raised + this.#unknown, 'lock', () => {
        return `the guarded number is ${value}; ${this.raised} raises were acknowledged, ${this.#unknown} are unknown`
      })
      await db.close()
    })
  }
}
