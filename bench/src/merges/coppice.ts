// The KV store's state machine and two workspaces of working copies, all in this process. This covers everything that a
// sync computes and sends, without the network and the disk.
import {
  type Copy,
  counter,
  type CopyStorage,
  latest,
  list,
  map,
  type MergeType,
  queue,
  record,
  set,
  Workspace,
  text,
} from '@coppice/mergeable'
import { Writer } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { ChangeSink } from '@coppice/replica'
import { nodeBytes, nodeText, systemClock } from '@coppice/runtime'
import { KvMachine, textKv } from '@coppice/vkv/core'
import type { Kind, Verbs } from './edits.js'
import type { Shared, System } from './system.js'

type Draft<T> = T extends MergeType<infer _V, infer _W, infer D> ? D : never
const TYPES = {
  counter: counter(),
  set: set(),
  map: map(record({ title: latest(), count: counter() })),
  list: list(),
  queue: queue(),
  text: text(),
}
type Drafts = { readonly [K in Kind]: Draft<(typeof TYPES)[K]> }

const VERBS: { readonly [K in Kind]: (draft: Drafts[K]) => Verbs[K] } = {
  counter: (draft) => draft,
  set: (draft) => draft,
  map: (draft) => ({
    has: (key) => draft.has(key),
    rename: (key, title) => draft.at(key).title.set(title),
    count: (key, by) => draft.at(key).count.add(by),
    delete: (key) => draft.delete(key),
  }),
  list: (draft) => ({
    get length() {
      return draft.values.length
    },
    insert: (at, element) => draft.insert(element, at),
    delete: (at) => draft.delete(draft.values[at]!),
  }),
  queue: (draft) => ({
    get length() {
      return draft.values.length
    },
    push: (element) => draft.push(element),
    pop: () => void draft.pop(),
  }),
  text: (draft) => ({
    splice: (at, length, inserted) => draft.splice(at, length, inserted),
  }),
}

const KEY = 'value'
const COPIES = 2
/** Idempotency keys expire after a day, and then only the values remain. */
const MINUTE_MS = 60_000
const TWO_DAYS_MS = 2 * 24 * 60 * MINUTE_MS

export const coppice: System = {
  name: 'Coppice',
  async share(kind) {
    const store = new Store()
    const kv = textKv(store as unknown as ClerkLike, { text: nodeText })
    const copies = await Promise.all(
      Array.from({ length: COPIES }, async (_, i) => {
        let names = 0
        const workspace = await Workspace.open(
          { kv },
          {
            storage: memory(),
            wallMs: () => Date.now(),
            monotonicMs: () => performance.now(),
            randomId: () => `${i}${(names++).toString(36)}`.padEnd(16, '-'),
            after: (ms, run) => systemClock.after(ms, run),
          },
        )
        return workspace.open(KEY, TYPES[kind] as MergeType) as Promise<Copy<unknown, Drafts[typeof kind]>>
      }),
    )
    return {
      edit: (copy, change) => copies[copy]!.edit((draft) => change(VERBS[kind](draft))),
      async sync(copy) {
        const { bytes, ms } = store
        const outcome = await copies[copy]!.sync()
        if (outcome.merged === undefined) throw new Error(`not merged: ${JSON.stringify(outcome)}`)
        return { bytes: store.bytes - bytes, storeMs: store.ms - ms }
      },
      content: (copy) => copies[copy]!.view,
      stateBytes: () => store.stateBytes(),
    } satisfies Shared<typeof kind>
  },
}

/** The state machine of one replica behind the part of the clerk's interface that merges and their reads use. */
class Store implements Pick<ClerkLike, 'clock' | 'random' | 'timeoutMs' | 'now' | 'submit' | 'read'> {
  readonly clock = systemClock
  readonly random = Math.random
  readonly timeoutMs = 60_000
  /** The total size of all operations, queries and replies. */
  bytes = 0
  /** The CPU time of the state machine. */
  ms = 0
  #index = 0
  #elapsedMs = 0
  readonly #machine = new KvMachine(nodeBytes)
  readonly #out = new Writer()
  readonly #sink: ChangeSink = { change: () => undefined }

  constructor() {
    this.#machine.use(this.#machine.versions.at(-1)!)
  }

  now(): number {
    return this.clock.now()
  }

  submit(operation: Uint8Array): Promise<Uint8Array> {
    return this.#answer(operation, () => {
      const problem = this.#machine.validateOperation(operation, 0, operation.length)
      if (problem !== undefined) throw new Error(problem)
      this.#passTo(this.#elapsedMs + MINUTE_MS)
      const time = this.#elapsedMs
      this.#machine.apply(++this.#index, time, operation, 0, operation.length, this.#out, this.#sink)
    })
  }

  read(query: Uint8Array): Promise<Uint8Array> {
    return this.#answer(query, () => void this.#machine.read(query, 0, query.length, this.#out))
  }

  stateBytes(): number {
    this.#passTo(this.#elapsedMs + TWO_DAYS_MS)
    const capture = this.#machine.getState()
    let bytes = 0
    for (let piece = capture.next(64 * 1_024); piece !== undefined; piece = capture.next(64 * 1_024))
      bytes += piece.length
    return bytes
  }

  #passTo(elapsedMs: number): void {
    this.#elapsedMs = elapsedMs
    while (this.#machine.dueAt <= elapsedMs) this.#machine.tick(++this.#index, elapsedMs, this.#sink)
  }

  async #answer(question: Uint8Array, work: () => void): Promise<Uint8Array> {
    this.#out.reset()
    const before = process.cpuUsage()
    work()
    const { user, system } = process.cpuUsage(before)
    this.ms += (user + system) / 1_000
    const reply = this.#out.take()
    this.bytes += question.length + reply.length
    return reply
  }
}

function memory(): CopyStorage {
  const texts = new Map<string, string>()
  return {
    read: async (name) => texts.get(name),
    async write(records) {
      for (const [name, text] of records) {
        if (text === undefined) texts.delete(name)
        else texts.set(name, text)
      }
    },
    close: async () => undefined,
  }
}
