// Processes that move amounts between several keys in transactions, and processes that read those keys together. A
// reader uses a transaction, one multi-key read at any replica, or a range. No reader may ever see a different sum,
// half a move, or both branches of one transaction. Each key's part of a transaction also goes into the history.
import { Db, type KvEntry, type TxnResult } from '@coppice/vkv/core'
import { decodeTxnReply } from '@coppice/vkv/internal'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { Call } from './history.ts'
import type { ClientTasks } from './client-tasks.ts'

const KEYS = ['move/a', 'move/b', 'move/c', 'move/d']
/** A transaction whose condition fails writes its unique tag to this key, in its else branch. */
const REFUSED = 'moves-refused'
const FIRST_AMOUNT = 25
const TOTAL = KEYS.length * FIRST_AMOUNT
/** The timeout of each call, so that a client that finds no server continues after a while. */
const TIMEOUT_MS = 4_000

type Entry = KvEntry<string, string>
interface Change {
  readonly key: string
  /** Undefined if the key must be absent. */
  readonly before: Entry | undefined
  readonly amount: number
}
type TxnOutcome = 'done' | 'refused' | 'never' | 'open'

export class TxnClients {
  readonly #tasks: ClientTasks
  #names = 0
  #tags = 0
  #open = false
  readonly #outcomes = new Map<string, TxnOutcome>()
  moves = 0
  refusals = 0
  reads = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    const { host, db } = this.#connect('opener')
    this.#tasks.run(host, async () => {
      while (!this.#open && !this.#tasks.stopping) {
        await this.#transact(
          db,
          host,
          KEYS.map((key) => ({ key, before: undefined, amount: FIRST_AMOUNT })),
        )
        // Read the keys, whichever client created them.
        const read = await this.#read(db, host)
        this.#open = read !== undefined && read.every((entry) => entry !== undefined)
      }
      await db.close()
    })
    for (let i = 0; i < 3; i++) this.#spawn()
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }

  #spawn(): void {
    const { host, db } = this.#connect('mover')
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        if (this.#open) await this.#one(db, host)
        await host.sleep(host.random.exponential(40))
      }
      await db.close()
    })
  }

  async #one(db: Db, host: ClientHost): Promise<void> {
    const found = await this.#read(db, host)
    if (found === undefined || host.random.chance(0.4)) return
    // Sometimes the values are stale by the time the client writes.
    if (host.random.chance(0.3)) await host.sleep(host.random.exponential(60))
    const [source, target] = host.random.shuffle(found) as [Entry, Entry]
    const amount = host.random.int(amountOf(source.value) + 1)
    await this.#transact(db, host, [
      { key: source.key, before: source, amount: amountOf(source.value) - amount },
      { key: target.key, before: target, amount: amountOf(target.value) + amount },
    ])
  }

  /** Reads all keys together, in one of three ways. Returns undefined if the read failed. */
  async #read(db: Db, host: ClientHost): Promise<(Entry | undefined)[] | undefined> {
    const { history } = this.#tasks
    const calls = KEYS.map((key) => history.begin(host.id, 'read', key, undefined))
    let found: (Entry | undefined)[]
    try {
      const dice = host.random.next()
      if (dice < 0.4) found = await db.kv.getEntries(KEYS, { timeout: TIMEOUT_MS })
      else if (dice < 0.7) found = await this.#readByTxn(db)
      else found = await this.#readByRange(db)
    } catch (error) {
      outcomeOf(error)
      return undefined
    }
    this.reads++
    calls.forEach((call, i) => this.#saw(call, found[i]))
    this.#judge(host, found)
    return found
  }

  async #readByTxn(db: Db): Promise<(Entry | undefined)[]> {
    const [a, b, c, d] = KEYS as [string, string, string, string]
    const { results } = await db.kv.txn().get(a).get(b).get(c).get(d).commit({ timeout: TIMEOUT_MS })
    return results as (Entry | undefined)[]
  }

  async #readByRange(db: Db): Promise<(Entry | undefined)[]> {
    const { random } = this.#tasks.cluster
    const byKey = new Map<string, Entry>()
    const options = { prefix: 'move/', reverse: random.chance(0.5), timeout: TIMEOUT_MS }
    for await (const { entries } of db.kv.range(options).pages())
      for (const entry of entries) byKey.set(entry.key, entry)
    return KEYS.map((key) => byKey.get(key))
  }

  /** Checks that either all keys exist and have the right sum, or none of them exists. */
  #judge(host: ClientHost, found: readonly (Entry | undefined)[]): void {
    const there = found.filter((entry) => entry !== undefined)
    if (there.length === 0) return
    const sum = there.reduce((total, { value }) => total + amountOf(value), 0)
    check(there.length === KEYS.length && sum === TOTAL, 'txn', () => {
      const seen = there.map(({ key, value, version }) => `${key}@${version}=${value}`)
      return `${host.id} reads ${sum} in all, not ${TOTAL}: ${seen.join(', ')}`
    })
    for (const { key, value } of there) {
      const outcome = this.#outcomes.get(tagOf(value))
      check(
        outcome !== 'refused' && outcome !== 'never',
        'txn',
        () => `${key} has ${value} of a transaction that was ${outcome}`,
      )
    }
  }

  /** Writes all the keys in one transaction, provided that each key still has the version that the client read. */
  async #transact(db: Db, host: ClientHost, changes: readonly Change[]): Promise<void> {
    const { history } = this.#tasks
    const tag = `<t${++this.#tags}>`
    const txn = db.kv.txn()
    const calls = changes.map(({ key, before, amount }) => {
      txn.check(key, before?.version ?? 0).put(key, `${amount}${tag}`)
      return {
        change: history.begin(host.id, 'cas', key, [before?.value ?? null, `${amount}${tag}`]),
        read: history.begin(host.id, 'read', key, undefined),
      }
    })
    const lifetime = host.random.chance(0.3) ? { ttl: 400 } : {}
    // Add the else branch last, so that the encoded operation ends with the transaction's tag. The exactly-once check
    // looks for the tag there.
    txn.else((other) =>
      changes.reduce((branch, { key }) => branch.get(key) as never, other).put(REFUSED, tag, lifetime),
    )
    this.#outcomes.set(tag, 'open')
    let done: TxnResult<readonly unknown[], readonly unknown[]>
    try {
      const timeout = host.random.chance(0.15) ? host.random.between(20, 300) : TIMEOUT_MS
      done = await txn.commit({ timeout, idempotencyKey: host.random.chance(0.3) ? tag : undefined })
    } catch (error) {
      const outcome = await this.#resolveOutcome(db, error)
      this.#outcomes.set(tag, outcome)
      for (const { change } of calls)
        if (outcome === 'never' || outcome === 'refused') history.failed(change, 'not-applied')
      return
    }
    this.#outcomes.set(tag, done.ok ? 'done' : 'refused')
    if (done.ok) this.moves++
    else this.refusals++
    const { version } = done
    calls.forEach(({ change, read }, i) => {
      if (done.ok) return history.end(change, 'ok', undefined, { version, value: `${changes[i]!.amount}${tag}` })
      history.failed(change, 'not-applied')
      this.#saw(read, done.results[i] as Entry | undefined)
    })
    await this.#checkRefused(db)
  }

  /** Checks that the branch that was not taken had no effect. */
  async #checkRefused(db: Db): Promise<void> {
    try {
      const tag = await db.kv.get(REFUSED, { timeout: TIMEOUT_MS })
      const outcome = tag === undefined ? undefined : this.#outcomes.get(tag)
      check(
        outcome !== 'done' && outcome !== 'never',
        'txn',
        () => `the other branch of ${tag}, which was ${outcome}, was applied`,
      )
    } catch (error) {
      outcomeOf(error)
    }
  }

  /**
   * Determines the outcome of a transaction whose commit failed. For half of the unknown ones, the cluster is asked;
   * its stored reply shows which branch was taken.
   */
  async #resolveOutcome(db: Db, error: unknown): Promise<TxnOutcome> {
    const outcome = outcomeOf(error)
    if (outcome === 'not-applied') return 'never'
    if (outcome === 'applied' || this.#tasks.cluster.random.chance(0.5)) return 'open'
    try {
      const resolution = await db.resolve(error as never, { timeout: TIMEOUT_MS })
      if (resolution.outcome === 'not-applied') return 'never'
      const reply = resolution.reply === undefined ? undefined : decodeTxnReply(resolution.reply)
      return reply?.kind === 'success' ? 'done' : reply?.kind === 'failure' ? 'refused' : 'open'
    } catch (again) {
      outcomeOf(again)
      return 'open'
    }
  }

  #saw(call: Call, entry: Entry | undefined): void {
    const seen = entry && { version: entry.version, value: entry.value }
    this.#tasks.history.end(call, 'ok', entry?.value ?? null, seen)
  }

  /**
   * Checks exactly-once execution. `executions` counts the executions in the log, keyed by the unique tag with which
   * each operation ends.
   */
  checkLedger(executions: ReadonlyMap<string, number>): void {
    for (const [tag, outcome] of this.#outcomes) {
      const times = executions.get(tag) ?? 0
      const right = outcome === 'open' ? times <= 1 : times === (outcome === 'never' ? 0 : 1)
      check(right, 'I6', () => `the transaction ${tag} was ${outcome} and executed ${times} times`)
    }
  }

  /** Checks after the healing that the sum is right. */
  finish(): void {
    if (!this.#open) return
    const { host, db } = this.#connect('reader')
    this.#tasks.run(host, async () => {
      const found = await this.#read(db, host)
      check(found !== undefined, 'I10', () => `after everything healed the keys cannot be read in ${TIMEOUT_MS} ms`)
      await db.close()
    })
  }
}

function amountOf(value: string): number {
  return Number.parseInt(value, 10)
}
function tagOf(value: string): string {
  return value.slice(value.indexOf('<'))
}
