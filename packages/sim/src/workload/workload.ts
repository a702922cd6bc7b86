// The clients of a run: several processes with one clerk each. They make reads, writes, comparisons and counter
// increments on a few keys, in single calls and in bursts, with short and long timeouts. They also pause, crash, and
// return as new processes.
import type { Clerk } from '@coppice/clerk/core'
import type { Cluster } from '../cluster.ts'
import type { ClientHost } from '../hosts/client-host.ts'
import type { Prng } from '../kernel/prng.ts'
import { check } from '../kernel/violation.ts'
import { ZONES } from '../zones.ts'
import { BankClients } from './bank-clients.ts'
import { CacheClients } from './cache-clients.ts'
import { Calls } from './calls.ts'
import { ClientTasks } from './client-tasks.ts'
import { ClosingClients } from './closing-clients.ts'
import { CountClients } from './count-clients.ts'
import { EndingClients } from './expiry-clients.ts'
import { EtcdClients } from './etcd-clients.ts'
import { LockClients } from './lock-clients.ts'
import { MergeClients } from './merge-clients.ts'
import { NowClients } from './now-clients.ts'
import { OrderClients } from './order-clients.ts'
import { PastClients } from './past-clients.ts'
import { QueueClients } from './queue-clients.ts'
import { QuotaClients } from './quota-clients.ts'
import { TimeClients } from './time-clients.ts'
import { TokenClients } from './token-clients.ts'
import { TxnClients } from './txn-clients.ts'
import { Verifiers } from './verifiers.ts'
import { WatchClients } from './watch-clients.ts'

interface Client {
  readonly host: ClientHost
  readonly clerk: Clerk
  readonly calls: Calls
  readonly random: Prng
  /** The client's zone, or undefined if the run has no zones. */
  readonly zone: string | undefined
}

/** Clients outside of the busy zone pause this many times longer. */
const QUIET_FACTOR = 12

/** The clients of a run, as scenarios see them. */
export class Workload {
  readonly bank: BankClients
  readonly locks: LockClients
  readonly closing: ClosingClients
  readonly caches: CacheClients
  readonly txns: TxnClients
  readonly merges: MergeClients
  readonly past: PastClients
  readonly etcd: EtcdClients
  readonly counts: CountClients
  readonly quotas: QuotaClients
  readonly queues: QueueClients
  readonly watches: WatchClients
  readonly now: NowClients
  readonly endings: EndingClients
  readonly verifiers: Verifiers
  readonly tokens: TokenClients
  readonly times: TimeClients
  readonly order: OrderClients
  readonly tasks: ClientTasks
  readonly #cluster: Cluster
  #clients: Client[] = []
  /** The zone that most load comes from, or undefined if all zones are alike. */
  busyZone: string | undefined
  #seq = 0
  #names = 0
  readonly outcomes = new Map<string, number>()
  /** Called for every acknowledged write. */
  onWritten: (() => void) | undefined
  /** For each counter key, the number of acknowledged increments and of those with an unknown outcome. */
  readonly #counters = new Map<string, { acked: number; unknown: number }>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.tasks = new ClientTasks(cluster)
    this.bank = new BankClients(this.tasks)
    this.locks = new LockClients(this.tasks)
    this.closing = new ClosingClients(this.tasks)
    this.caches = new CacheClients(this.tasks)
    this.txns = new TxnClients(this.tasks)
    this.merges = new MergeClients(this.tasks)
    this.past = new PastClients(this.tasks)
    this.etcd = new EtcdClients(this.tasks)
    this.counts = new CountClients(this.tasks)
    this.quotas = new QuotaClients(this.tasks)
    this.queues = new QueueClients(this.tasks)
    this.watches = new WatchClients(this.tasks)
    this.now = new NowClients(this.tasks)
    this.endings = new EndingClients(this.tasks)
    this.verifiers = new Verifiers(this.tasks)
    this.tokens = new TokenClients(this.tasks)
    this.times = new TimeClients(this.tasks)
    this.order = new OrderClients(this.tasks)
  }

  start(): void {
    const { plan } = this.#cluster
    for (let i = 0; i < plan.clients; i++) this.#spawn()
    if (plan.bank) this.bank.start()
    if (plan.locks) {
      this.locks.start()
      this.closing.start()
    }
    if (plan.cache) this.caches.start()
    if (plan.txns) this.txns.start()
    if (plan.merges) this.merges.start()
    if (plan.past) this.past.start()
    if (plan.etcd) this.etcd.start()
    if (plan.counts) this.counts.start()
    if (plan.quotas === true) this.quotas.start()
    if (plan.queues === true) this.queues.start()
    if (plan.watchers) {
      this.watches.start()
      this.now.start()
    }
    if (plan.endings) this.endings.start()
    if (plan.verifier) this.verifiers.start()
    if (plan.tokens) this.tokens.start()
    if (plan.clockErrorMs !== undefined && plan.clients > 0) this.times.start()
    if (plan.orderedWrites === true) this.order.start()
  }

  /** Makes clients finish their current work and start nothing new. */
  stop(): void {
    this.tasks.stopping = true
  }

  crashSomeClient(): void {
    if (this.tasks.stopping) return
    const at = this.#cluster.random.int(this.#clients.length)
    const client = this.#clients[at]
    if (client === undefined) return
    this.tasks.kill(client.host)
    this.#clients.splice(at, 1)
    this.#cluster.kernel.after(this.#cluster.random.between(10, 500), () => {
      if (!this.tasks.stopping) this.#spawn()
    })
  }

  pauseSomeClient(ms: number): void {
    const client = this.#clients[this.#cluster.random.int(this.#clients.length)]
    client?.host.pause(ms)
  }

  putSomeClientToSleep(ms: number, isNotified: boolean): void {
    const { hosts } = this.tasks
    if (hosts.length > 0) this.#cluster.random.pick(hosts).sleeps(ms, isNotified)
  }

  #spawn(): void {
    const number = ++this.#names
    const name = `k${number}`
    const zone = this.#cluster.plan.zoned ? ZONES[number % ZONES.length] : undefined
    const { host, clerk } = this.tasks.connect(name, zone)
    const calls = new Calls(clerk, name, this.tasks.history, this.#cluster.bytes)
    const client: Client = { host, clerk, calls, random: host.random.fork(), zone }
    this.#clients.push(client)
    this.tasks.run(host, () => this.#loop(client))
  }

  async #loop(client: Client): Promise<void> {
    const { random, host } = client
    const { silences } = this.#cluster.plan
    while (!this.tasks.stopping) {
      const quiet = client.zone !== undefined && this.busyZone !== undefined && client.zone !== this.busyZone
      const thinkMs = this.#cluster.plan.thinkMs * (quiet ? QUIET_FACTOR : 1)
      if (random.chance(0.08)) {
        const burst = Array.from({ length: 2 + random.int(10) }, () => this.#one(client))
        await Promise.all(burst)
      } else await this.#one(client)
      await host.sleep(random.chance(silences) ? random.between(500, 5_000) : random.exponential(thinkMs))
    }
    await client.clerk.close()
  }

  async #one(client: Client): Promise<void> {
    const { random, calls } = client
    const { keys } = this.#cluster.plan
    const timeoutMs = random.chance(0.15) ? random.between(20, 400) : 10_000
    const key = `r${random.int(keys)}`
    const dice = random.next()
    if (dice < 0.42) await calls.get(key, timeoutMs, random.chance(0.1) ? 'primary' : 'any')
    else if (dice < 0.7) this.#count('put', await calls.put(key, this.#fresh(client), this.#tag(), timeoutMs))
    else if (dice < 0.75) this.#count('delete', await calls.delete(key, timeoutMs))
    else if (dice < 0.85) await this.#replace(client, key, timeoutMs)
    else await this.#increment(client, `n${random.int(2)}`, timeoutMs)
  }

  #count(what: string, ending: string): void {
    if (ending === 'ok') this.onWritten?.()
    const name = `${what}:${ending}`
    this.outcomes.set(name, (this.outcomes.get(name) ?? 0) + 1)
  }

  /** Returns a value with a unique tag. Some values are large, so that logs are compacted and snapshots are taken. */
  #fresh(client: Client): string {
    const { random } = client
    const padding = random.chance(0.05) ? 'x'.repeat(random.int(1_500)) : ''
    return this.#cluster.sized(`${padding}<${++this.#seq}>`)
  }
  #tag(): string {
    return `<${this.#seq}>`
  }

  async #replace(client: Client, key: string, timeoutMs: number): Promise<void> {
    const seen = await client.calls.get(key, timeoutMs)
    if (seen === undefined) return
    const next = this.#fresh(client)
    this.#count('condPut', await client.calls.condPut(key, seen.value, next, this.#tag(), timeoutMs))
  }

  async #increment(client: Client, key: string, timeoutMs: number): Promise<void> {
    const counter = this.#counters.get(key) ?? { acked: 0, unknown: 0 }
    this.#counters.set(key, counter)
    for (let attempt = 0; attempt < 5 && client.host.alive; attempt++) {
      const seen = await client.calls.get(key, timeoutMs)
      if (seen === undefined) return
      const next = `${Number.parseInt(seen.value ?? '0', 10) + 1}<${++this.#seq}>`
      counter.unknown++
      const ending = await client.calls.condPut(key, seen.value, next, this.#tag(), timeoutMs)
      this.#count('increment', ending)
      // An increment whose outcome was later found to be `applied` still counts as unknown. That outcome means only
      // that the compare-and-swap was executed, not that its comparison succeeded.
      if (ending !== 'unknown' && ending !== 'applied') counter.unknown--
      if (ending === 'ok') counter.acked++
      if (ending !== 'mismatch') return
    }
  }

  /**
   * Starts a new client after all faults have healed. The client writes and reads every key, which must succeed (I10),
   * and then checks the counters.
   */
  spawnProbe(): void {
    const { host, clerk } = this.tasks.connect('probe')
    this.tasks.run(host, () => this.#probe(clerk))
    const { plan, answerBoundMs } = this.#cluster
    if (plan.bank) this.bank.finish(answerBoundMs)
    if (plan.locks) this.locks.finish(answerBoundMs)
    if (plan.txns) this.txns.finish()
    if (plan.merges) this.merges.finish()
    if (plan.counts) this.counts.finish(answerBoundMs)
    if (plan.queues === true) this.queues.finish(answerBoundMs)
    if (plan.endings) this.endings.finish(answerBoundMs)
  }

  async #probe(clerk: Clerk): Promise<void> {
    const calls = new Calls(clerk, 'probe', this.tasks.history, this.#cluster.bytes)
    const bound = this.#cluster.answerBoundMs
    for (const [key, counter] of this.#counters) {
      const seen = await calls.get(key, bound)
      check(seen !== undefined, 'I10', () => `after everything healed ${key} cannot be read within ${bound} ms`)
      const value = Number.parseInt(seen!.value ?? '0', 10)
      check(value >= counter.acked && value <= counter.acked + counter.unknown, 'I6', () => {
        return `counter ${key} is ${value}; ${counter.acked} increments were acknowledged, ${counter.unknown} are unknown`
      })
    }
    for (let i = 0; i < this.#cluster.plan.keys; i++) {
      const value = `probe<${++this.#seq}>`
      const ending = await calls.put(`r${i}`, value, this.#tag(), bound)
      check(ending === 'ok', 'I10', () => `after everything healed a put ends with ${ending} within ${bound} ms`)
      const seen = await calls.get(`r${i}`, bound)
      check(
        seen?.value === value,
        'I10',
        () => `after everything healed r${i} reads ${seen?.value}, written was ${value}`,
      )
    }
    await clerk.close()
  }

  /** Checks every write against the ledger of the committed log, for exactly-once execution. */
  checkLedger(): void {
    const executions = new Map<string, number>()
    for (const [operation, times] of this.#cluster.oracle.ledger.executions) {
      const at = operation.lastIndexOf('<')
      if (at >= 0) executions.set(operation.slice(at), (executions.get(operation.slice(at)) ?? 0) + times)
    }
    this.txns.checkLedger(executions)
    this.tokens.checkLedger(this.#cluster.oracle.ledger.executions)
    for (const call of this.tasks.history.calls) {
      if (call.tag === '') continue
      const times = executions.get(call.tag) ?? 0
      const { outcome } = call
      const right = outcome === 'open' ? times <= 1 : times === (outcome === 'never' ? 0 : 1)
      check(
        right,
        'I6',
        () => `${call.process}: ${call.f} ${call.key} ${call.tag} ended ${outcome} and was executed ${times} times`,
      )
    }
  }
}
