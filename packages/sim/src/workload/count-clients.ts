// Processes that increment a few numbers concurrently. Each increment has its own idempotency key, and is repeated
// until it is answered. At the end, every number must equal the sum of the answered increments, plus at most the
// increments with an unknown outcome. A counter with a ttl must expire on time however often it is incremented. The
// counter must also keep its expiry when a put overwrites it, and take the one that `expire` gives it; oracle/expiry.ts
// checks this at each entry. The processes also move units between keys and book a few seats with `transact`,
// and check every state that it shows.
import { Db, DELETE, type Transaction } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const CLIENTS = 3
const NUMBERS = ['sum/a', 'sum/b']
/** `transact` moves units between these keys, so their sum is always 0. A key with 0 is deleted. */
const SHARES = ['share/a', 'share/b', 'share/c']
/** The number of keys that `seat/` may have. Only the ranges that a booking has read keep it from taking one too many. */
const SEATS = 2
const TIMEOUT_MS = 4_000

interface Sum {
  /** The sum of the answered increments. */
  sure: number
  /** The minimum and maximum that the unanswered increments may have added. */
  least: number
  most: number
}

export class CountClients {
  readonly #tasks: ClientTasks
  readonly #sums = new Map<string, Sum>(NUMBERS.map((key) => [key, { sure: 0, least: 0, most: 0 }]))
  #names = 0
  /** The number of answered increments. */
  counted = 0
  /** The number of answered increments that were sent again. */
  repeated = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (let i = 0; i < CLIENTS; i++) {
      const { host, db } = this.#connect('counter')
      this.#tasks.run(host, async () => {
        while (!this.#tasks.stopping) {
          if (host.random.chance(0.7)) await this.#add(db, host)
          else if (host.random.chance(0.5)) await this.#countForAWhile(db, host)
          else await Promise.all([this.#move(db, host), this.#book(db, host), this.#book(db, host)])
          await host.sleep(host.random.exponential(50))
        }
        await db.close()
      })
    }
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }

  async #add(db: Db, host: ClientHost): Promise<void> {
    const key = host.random.pick(NUMBERS)
    const sum = this.#sums.get(key)!
    const by = host.random.int(20) - 6
    const idempotencyKey = `${host.id}/${++this.#names}`
    // Count the increment as uncertain before sending it. Until it is answered, the increment may have taken effect
    // even if this process crashes.
    sum.least += Math.min(by, 0)
    sum.most += Math.max(by, 0)
    const answers = new Set<number>()
    // Sometimes send the increment twice, like a process that has not seen the first reply.
    for (let left = host.random.chance(0.3) ? 2 : 1; left > 0 && !this.#tasks.stopping;) {
      try {
        const options = { idempotencyKey, timeout: host.random.chance(0.3) ? 60 : TIMEOUT_MS }
        if (answers.size > 0) this.repeated++
        answers.add((await db.kv.increment(key, by, options)).version)
        left--
      } catch (error) {
        outcomeOf(error)
      }
    }
    check(answers.size <= 1, 'I6', () => `${idempotencyKey} was done at ${[...answers].join(' and ')}`)
    if (answers.size === 0) return
    sum.least -= Math.min(by, 0)
    sum.most -= Math.max(by, 0)
    sum.sure += by
    this.counted++
  }

  async #countForAWhile(db: Db, host: ClientHost): Promise<void> {
    const key = `t/count/${host.random.int(4)}`
    try {
      const { version } = await db.kv.increment(key, 1, { ttl: 300, timeout: TIMEOUT_MS })
      // The version check keeps this put from recreating, without a ttl, a counter that has expired meanwhile.
      if (host.random.chance(0.4)) await db.kv.put(key, '7', { ttl: 'keep', ifVersion: version, timeout: TIMEOUT_MS })
      else if (version % 3 === 0) await db.kv.expire(key, 100 + (version % 400), { timeout: TIMEOUT_MS })
    } catch (error) {
      outcomeOf(error)
    }
  }

  async #move(db: Db, host: ClientHost): Promise<void> {
    const [from, to] = [host.random.pick(SHARES), host.random.pick(SHARES)]
    const move = async (t: Transaction<string, number>): Promise<void> => {
      const shares: number[] = []
      for (const key of SHARES) {
        shares.push((await t.get(key)) ?? 0)
        // The second read verifies the first, so only a pause after it lets a later one meet a newer state.
        if (shares.length === 2) await host.sleep(host.random.exponential(100))
      }
      const sum = shares.reduce((total, share) => total + share)
      check(sum === 0, 'I6', () => `a transaction has read the shares ${shares.join(', ')}, which never existed`)
      await t.update(from, (share = 0) => share - 1 || DELETE)
      await t.update(to, (share = 0) => share + 1 || DELETE)
    }
    await db.kv.json<number>().transact(move, { timeout: TIMEOUT_MS }).catch(outcomeOf)
  }

  /** Takes a seat if one is free, and otherwise frees one. */
  async #book(db: Db, host: ClientHost): Promise<void> {
    const [name, reverse] = [`${host.id}/${++this.#names}`, host.random.chance(0.5)]
    const book = async (t: Transaction): Promise<void> => {
      const taken = await t.count()
      const seats = await t.range({ pageSize: 1, reverse }).toArray()
      check(taken <= SEATS && seats.length === taken, 'I6', () => {
        return `a transaction has counted ${taken} of ${SEATS} seats, and listed ${seats.length}`
      })
      if (taken < SEATS) t.put(name, '')
      else t.delete(seats[0]!.key)
    }
    await db.kv.prefix('seat/').transact(book, { timeout: TIMEOUT_MS }).catch(outcomeOf)
  }

  /** The final check after the healing. */
  finish(boundMs: number): void {
    const { host, db } = this.#connect('adder')
    this.#tasks.run(host, async () => {
      for (const [key, { sure, least, most }] of this.#sums) {
        const value = Number((await db.kv.get(key, { timeout: boundMs })) ?? '0')
        check(value >= sure + least && value <= sure + most, 'I6', () => {
          return `${key} is ${value}; ${sure} were added, and between ${least} and ${most} nobody knows`
        })
      }
      await db.close()
    })
  }
}
