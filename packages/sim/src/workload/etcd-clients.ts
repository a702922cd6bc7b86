// Clients of the etcd operations. Each client keeps a plain model of the keys below its own prefix, and checks
// transactions, reads of earlier revisions and watch events against the model. A client that cannot learn the outcome
// of a write starts over with a new prefix. All clients also compete for one lock, using etcd's lock algorithm.
import type { Clerk } from '@coppice/clerk/core'
import { CompactedError, EMPTY_BYTES } from '@coppice/protocol'
import * as etcd from '@coppice/vkv/etcd'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'
import { EtcdWatcher } from './etcd-watcher.ts'
import { bytesOf, EtcdModel, type ModelWrite, shownKey } from './etcd-model.ts'

const CLIENTS = 3
const KEYS = 4
/** The feeds of a client hold only a few events. */
const FEED_BYTES = 1_500
const WATCHERS = 3
const TIMEOUT_MS = 4_000
/** A lease with this TTL lasts longer than any run. Leases that expire are checked in oracle/expiry.ts. */
const LONG_TTL_S = 100_000

const below = (prefix: string): etcd.RangeRequest => etcd.plainRange(bytesOf(`${prefix}/`), bytesOf(`${prefix}0`))

interface Client {
  readonly host: ClientHost
  readonly clerk: Clerk
  readonly hub: etcd.EventHub
}

export class EtcdClients {
  readonly #tasks: ClientTasks
  #names = 0
  /** The highest revision that any client has been shown. */
  #newestShown: etcd.Revision = 0
  #lockHolder: string | undefined
  /**
   * The number of results that were compared with a model. The next field counts how often a client found the lock
   * already taken.
   */
  comparisons = 0
  contentions = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (let i = 0; i < CLIENTS; i++) {
      const { host, clerk } = this.#tasks.connect(`etcd-${i}`)
      const client = { host, clerk, hub: new etcd.EventHub(clerk, new etcd.FeedMemory(FEED_BYTES)) }
      this.#tasks.run(client.host, async () => {
        while (!this.#tasks.stopping) await this.#useOnePrefix(client)
        await client.clerk.close()
      })
    }
  }

  async #useOnePrefix(client: Client): Promise<void> {
    const { host } = client
    const model = new EtcdModel(`etcd/${++this.#names}`)
    const watchers: EtcdWatcher[] = []
    while (!this.#tasks.stopping) {
      await host.sleep(host.random.exponential(40))
      const dice = host.random.next()
      try {
        if (dice < 0.45) await this.#transact(client, model)
        else if (dice < 0.55) await this.#grantOrRevoke(client, model)
        else if (dice < 0.7) await this.#readPast(client, model)
        else if (dice < 0.74) await this.#readEvents(client, model)
        else if (dice < 0.86) await this.#watch(client, model, watchers)
        else if (dice < 0.97) await this.#tryLock(client)
        else await this.#leaveExpiringKey(client)
      } catch (error) {
        if (outcomeOf(error) !== 'not-applied') break
      }
    }
    for (const watcher of watchers) watcher.close()
  }

  /** Lets one of the client's watchers catch up. The others do not read meanwhile. */
  async #watch({ host, hub }: Client, model: EtcdModel, watchers: EtcdWatcher[]): Promise<void> {
    if (model.revisions.length === 0) return
    if (watchers.length < WATCHERS)
      watchers.push(new EtcdWatcher(hub, below(model.prefix), host.random.pick(model.revisions)))
    const [watcher] = watchers.splice(host.random.int(watchers.length), 1) as [EtcdWatcher]
    try {
      await watcher.catchUp(model, this.#newestShown + 1)
      this.comparisons++
      watchers.push(watcher)
    } catch (error) {
      watcher.close()
      if (!(error instanceof CompactedError)) throw error
    }
  }

  /**
   * Runs a transaction that writes some keys only if one key has the version that the client guessed. Both branches
   * list the keys under the prefix.
   */
  async #transact(client: Client, model: EtcdModel): Promise<void> {
    const { random } = client.host
    const first = random.int(KEYS)
    const writes = Array.from({ length: 1 + random.int(2) }, (_, i): ModelWrite => {
      const key = `${model.prefix}/${(first + i) % KEYS}`
      const lease = random.chance(0.3) ? model.lease : 0n
      return random.chance(0.25) ? { key } : { key, value: this.#tasks.cluster.sized(`v${random.int(1_000)}`), lease }
    })
    const guessed = model.versionOf(writes[0]!.key) + (random.chance(0.2) ? 1 : 0)
    const holds = guessed === model.versionOf(writes[0]!.key)
    const list = { requestRange: below(model.prefix) }
    const txn = {
      compare: [versionIs(writes[0]!.key, guessed)],
      success: [...writes.map(stepOf), list],
      failure: [list],
    }
    const reply = await this.#call(client, { kind: etcd.OP_ETCD_TXN, floor: 0, txn })
    if (reply.status === etcd.EtcdStatus.BLOCKED) return
    const { succeeded, results } = etcd.readTxnResult(reply.body)
    if (holds) model.apply(reply.revision, writes)
    this.#compare(`${succeeded} ${listOf(results.at(-1))}`, `${holds} ${model.listAt(Infinity)}`, 'a transaction')
  }

  async #grantOrRevoke(client: Client, model: EtcdModel): Promise<void> {
    if (model.lease !== 0n) {
      const { revision } = await this.#call(client, { kind: etcd.OP_ETCD_REVOKE, id: model.lease })
      return model.revoke(revision)
    }
    const id = BigInt(++this.#names)
    await this.#call(client, { kind: etcd.OP_ETCD_GRANT, id, ttlSeconds: LONG_TTL_S })
    model.lease = id
  }

  async #leaveExpiringKey(client: Client): Promise<void> {
    const id = BigInt(++this.#names)
    await this.#call(client, { kind: etcd.OP_ETCD_GRANT, id, ttlSeconds: 1 })
    await this.#call(client, operationOf(stepOf({ key: `etcd-expiring/${id}`, value: '', lease: id })))
    await client.host.sleep(client.host.random.between(0, 300))
    await this.#call(client, { kind: etcd.OP_ETCD_KEEP_ALIVE, id })
  }

  async #readPast(client: Client, model: EtcdModel): Promise<void> {
    if (model.revisions.length === 0) return
    const revision = client.host.random.pick(model.revisions)
    const range = { ...below(model.prefix), revision }
    const txn = { compare: [], success: [{ requestRange: range }], failure: [] }
    const { status, body } = await this.#call(client, { kind: etcd.QUERY_ETCD_TXN, txn })
    if (isUnavailable(status)) return
    let result = etcd.readTxnResult(body).results[0] as etcd.StepResult
    // The search of the journal is unfinished. Like the gateway, the client then reads the count and the keys separately.
    if (result.deferredAt !== 0) {
      const counted = await this.#readPage(client, { ...range, countOnly: true })
      const page = counted && (await this.#readPage(client, range))
      if (counted === undefined || page === undefined || page.more) return
      result = { ...page, count: counted.count }
    }
    this.#compare(listOf(result), model.listAt(revision), `a read at ${revision}`)
  }

  async #readPage(client: Client, range: etcd.RangeRequest): Promise<etcd.StepResult | undefined> {
    const { status, body } = await this.#call(client, { kind: etcd.QUERY_ETCD_PAGE, range })
    return isUnavailable(status) ? undefined : etcd.readStepResult(body, etcd.RESULT_RANGE)
  }

  async #readEvents(client: Client, model: EtcdModel): Promise<void> {
    if (model.revisions.length === 0) return
    const from = client.host.random.pick(model.revisions)
    const events = { ...below(model.prefix), from, skip: 0, to: 0, prevKv: true, noPut: false, noDelete: false }
    const { status, body } = await this.#call(client, { kind: etcd.QUERY_ETCD_EVENTS, events })
    if (isUnavailable(status)) return
    const page = etcd.readEventsPage(body)
    const found = page.events.map(({ kv, prevKv }) => `${shownKey(kv)} after ${prevKv && shownKey(prevKv)}`)
    if (page.skip === 0) this.#compare(found.join(), model.eventsIn(from, page.next).join(), `the events from ${from}`)
  }

  /**
   * Tries to take the lock. One transaction puts a new key under the lock's prefix and reads the oldest key there. The
   * client holds the lock if the oldest key is its own.
   */
  async #tryLock(client: Client): Promise<void> {
    const key = `etcd-lock/${++this.#names}`
    const oldest = { requestRange: { ...below('etcd-lock'), sortTarget: etcd.SortTarget.CREATE, limit: 1 } }
    try {
      const reply = await this.#call(client, operationOf(stepOf({ key, value: '', lease: 0n }), oldest))
      const { kvs } = etcd.readTxnResult(reply.body).results[1] as etcd.StepResult
      if (kvs[0]?.createRevision !== reply.revision) return void this.contentions++
      check(this.#lockHolder === undefined, 'etcd', () => `${key} and ${this.#lockHolder} both have the lock`)
      this.#lockHolder = key
      await client.host.sleep(client.host.random.exponential(100))
      this.#lockHolder = undefined
    } finally {
      await this.#call(client, operationOf(stepOf({ key })))
    }
  }

  /**
   * Sends an etcd request. Checks that the reply's revision is not below any revision that a client had seen before the
   * call began.
   */
  async #call({ clerk }: Client, request: etcd.EtcdRequest): Promise<etcd.EtcdReply> {
    const atLeast = this.#newestShown
    const bytes = etcd.encodeEtcdRequest(request)
    const options = { timeoutMs: TIMEOUT_MS }
    const isQuery = request.kind >= etcd.QUERY_ETCD_TXN
    const reply = etcd.decodeEtcdReply(await (isQuery ? clerk.read(bytes, options) : clerk.submit(bytes, options)))
    check(reply.revision >= atLeast, 'etcd', () => `the revision went back from ${atLeast} to ${reply.revision}`)
    this.#newestShown = Math.max(this.#newestShown, reply.revision)
    return reply
  }

  #compare(found: string, expected: string, what: string): void {
    this.comparisons++
    check(found === expected, 'etcd', () => `${what} gave ${found}, but the model has ${expected}`)
  }
}

function isUnavailable(status: number): boolean {
  return status === etcd.EtcdStatus.COMPACTED || status === etcd.EtcdStatus.INDEXING
}

function listOf(result: etcd.StepResult | etcd.TxnResult | undefined): string {
  const { count, kvs } = result as etcd.StepResult
  return `${count}: ${kvs.map(shownKey).join()}`
}

function operationOf(...success: etcd.RequestOp[]): etcd.EtcdRequest {
  return { kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } }
}

function stepOf({ key, value, lease = 0n }: ModelWrite): etcd.RequestOp {
  const common = { key: bytesOf(key), prevKv: false }
  if (value === undefined) return { requestDeleteRange: { ...common, rangeEnd: EMPTY_BYTES } }
  return { requestPut: { ...common, value: bytesOf(value), lease, ignoreValue: false, ignoreLease: false } }
}

function versionIs(key: string, version: number): etcd.Compare {
  const operands = { version, createRevision: 0, modRevision: 0, lease: 0n, value: EMPTY_BYTES }
  const relation = { target: etcd.CompareTarget.VERSION, result: etcd.CompareResult.EQUAL }
  return { key: bytesOf(key), rangeEnd: EMPTY_BYTES, ...operands, ...relation }
}
