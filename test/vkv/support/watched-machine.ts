// A replica's watches over a journaled machine, with a clerk that reaches them directly. Nothing happens between steps.
import type { WatchHandler } from '@coppice/clerk/core'
import { CompactedError, CoppiceError, readChanges, type Clock, type ReplicaToClient } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import * as etcd from '@coppice/vkv/etcd'
import { Watches } from '../../../packages/replica/src/core/parts/watches/watches.ts'
import type { EventClerk } from '../../../packages/vkv/src/client/etcd/event-source.ts'
import { fakeServices } from '../../replica/support/fake-services.ts'
import { JournaledMachine } from './journaled-machine.ts'
import { bytes } from './machine-help.ts'

const FLAGS = { prevKv: false, lease: 0n, ignoreValue: false, ignoreLease: false }

export const below = (prefix: string): etcd.RangeRequest => etcd.plainRange(bytes(`${prefix}/`), bytes(`${prefix}0`))
export const put = (key: string, size = 1): etcd.RequestOp => ({
  requestPut: { ...FLAGS, key: bytes(key), value: new Uint8Array(size).fill(size) },
})
export const deleteBelow = (prefix: string): etcd.RequestOp => ({ requestDeleteRange: { ...FLAGS, ...below(prefix) } })
export const filterOf = (range: etcd.KeyRange, options: Partial<etcd.EventFilter> = {}): etcd.EventFilter => {
  return { ...range, prevKv: false, noPut: false, noDelete: false, compactedAt: 0, ...options }
}

export class WatchedMachine extends JournaledMachine implements EventClerk {
  /** The changes that were sent, the queries that were made, and the records and summaries that were looked up. */
  readonly counts = { changes: 0, queries: 0, names: 0 }
  /** The number of messages with changes. */
  messages = 0
  readonly clock = {
    now: () => 0,
    after: (_ms: number, run: () => void) => {
      this.#due.add(run)
      return () => void this.#due.delete(run)
    },
  } as Clock
  readonly #due = new Set<() => void>()
  readonly #handlers = new Map<number, WatchHandler>()
  #watchId = 0
  #watches: Watches | undefined
  readonly #role = { commitIndex: 1, activated: true, running: true, meta: { epoch: 1 } }

  /** A block has an eighth of `changeBytes`. */
  constructor(changeBytes = 80_000) {
    super(changeBytes, 1_000_000_000)
    this.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE }))
  }

  /** Returns the revision. */
  txn(...success: etcd.RequestOp[]): number {
    this.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } }))
    return this.log.length
  }

  /** They begin at the first use, which must follow the last crash. */
  get watches(): Watches {
    return (this.#watches ??= new Watches(
      fakeServices({
        now: 0,
        role: this.#role,
        log: Object.defineProperty({}, 'nextIndex', { get: () => this.log.length + 1 }),
        rules: this.machine,
        bytes: {
          latin1: (b: Uint8Array, start: number, end: number) => (this.counts.names++, nodeBytes.latin1(b, start, end)),
        },
        scheduler: { activate: () => undefined },
        recovered: { changes: this.journal, journalIo: this.io },
        access: { callers: { anyAsked: false }, asks: () => false, tokenOf: () => 0 },
        reply: (_connection: number, message: ReplicaToClient) => this.#due.add(() => this.#receive(message)),
      }) as never,
      { valid: () => true } as never,
      { unanswered: 0 } as never,
      {} as never,
    ))
  }

  readonly watch: EventClerk['watch'] = ({ from = 1, windowBytes = 1_000_000, ...filter }, handler) => {
    const watchId = ++this.#watchId
    const consumed = (size: number) => this.watches.onCredit(1, { kind: 'credit', watchId, bytes: size })
    const close = () => {
      this.#handlers.delete(watchId)
      this.watches.onUnwatch(1, { kind: 'unwatch', watchId })
    }
    this.#handlers.set(watchId, handler)
    this.watches.onWatch(1, { kind: 'watch', ...filter, watchId, from, credit: windowBytes })
    return { close, consumed, requestProgress: () => consumed(0) }
  }

  readonly readAnswer: EventClerk['readAnswer'] = (query) => {
    this.counts.queries++
    return new Promise((resolve) => {
      this.#due.add(() =>
        resolve({
          bytes: this.read(query, (reply) => reply[0] === etcd.EtcdStatus.INDEXING),
          minIndex: this.log.length + 1,
        } as never),
      )
    })
  }

  /** Returns false if there is nothing more to do. */
  async step(): Promise<boolean> {
    this.#role.commitIndex = this.log.length + 1
    this.watches.sendChanges()
    this.runRequests()
    for (const run of [...this.#due]) if (this.#due.delete(run)) run()
    await new Promise(setImmediate)
    return this.#due.size > 0 || this.watches.hasChangesToSend
  }

  async settle(): Promise<void> {
    for (let steps = 0; await this.step(); steps++) if (steps > 5_000) throw new Error('the watches never settle')
  }

  #receive(m: ReplicaToClient): void {
    const handler = 'watchId' in m ? this.#handlers.get(m.watchId) : undefined
    if (m.kind === 'watchEnd') {
      const details = {
        code: 'INVALID_ARGUMENT',
        outcome: 'not-applied',
        unsupported: m.reason === 'unsupported',
      } as const
      handler?.end(m.reason === 'compacted' ? new CompactedError(0, m.floor) : new CoppiceError(m.reason, details))
    }
    if (m.kind !== 'changes' || m.next === 0) return
    const changes = readChanges(m.changes.buffer, m.changes.start, m.changes.end)
    this.counts.changes += changes.length
    if (changes.length > 0) this.messages++
    if (changes.length > 0) handler?.changes(changes, m.next)
    else handler?.synced?.(m.next)
  }
}

/** Reads a subscription as the gateway does. It looks for events only when it has been woken. */
export class EventReader {
  readonly parts: Uint8Array[] = []
  readonly batches: etcd.EventBatch[] = []
  readonly subscription: etcd.Subscription
  #isPaused = false
  #isReady = true
  #resume: (() => void) | undefined

  constructor(hub: etcd.EventHub, filter: etcd.EventFilter, from: number) {
    this.subscription = hub.subscribe(filter, from, () => {
      this.#isReady = true
      this.#resume?.()
    })
    void this.#run()
  }

  pause(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#resume?.()
  }

  async #run(): Promise<never> {
    const woken = () => new Promise<void>((resolve) => (this.#resume = resolve))
    for (;;) {
      while (this.#isPaused || !this.#isReady) await woken()
      const batch = this.subscription.peek()
      this.#isReady = false
      if (batch === undefined) continue
      this.batches.push(batch)
      if (!batch.isLarge) this.parts.push(...batch.entries.flatMap(({ parts }) => parts!))
      else
        for await (const part of this.subscription.partsOf(batch.entries[0]!)) {
          this.parts.push(part)
          while (this.#isPaused) await woken()
        }
      if (this.subscription.take(batch)) this.#isReady = true
    }
  }
}
