// The pending writes of a checkpoint: the results of tasks that finished before the next checkpoint.
import type { AdapterStore } from '@coppice/vkv/adapter'
// A named import of what an older version lacks would fail before the saver can reject that version by name.
import * as library from '@langchain/langgraph-checkpoint'
import {
  WRITES_IDX_MAP,
  type CheckpointPendingWrite,
  type PendingWrite,
  type SerializerProtocol,
} from '@langchain/langgraph-checkpoint'
import { decode, encode, keys, type AboutWrite, type Place } from './records.ts'

/**
 * The maximum number of a task's writes that are stored as separate keys. Each takes a check and a put, and a
 * transaction has at most 16,384 steps. If a task has more writes, they are packed into one record.
 */
const MAX_UNPACKED_WRITES = 8_000

type Write = readonly [index: number, channel: string, value: unknown]

/** Adds conditions and steps to the transaction of a write. */
export type Guard = (txn: ReturnType<ReturnType<AdapterStore['kv']['txn']>['dynamic']>) => void

interface TaskWrites {
  readonly task: string
  readonly path: string
  readonly writes: readonly PendingWrite[]
}

export class PendingWrites {
  readonly #store: AdapterStore
  readonly #serde: () => SerializerProtocol

  constructor(store: AdapterStore, serde: () => SerializerProtocol) {
    this.#store = store
    this.#serde = serde
  }

  /**
   * Stores all writes of a task or none, because LangGraph regards a task with any write as finished. `check` runs first,
   * and rejects if the writes must not be stored. Its guard applies to results, and not to errors or interrupts.
   */
  async put(place: Place, id: string, { task, path, writes }: TaskWrites, check: () => Promise<Guard>): Promise<void> {
    const store = this.#store
    const record = async ([index, channel, value]: Write, more?: { isPacked: true }) => {
      const name = keys.write(place, id, task, index)
      const [type, data] = await this.#serde().dumpsTyped(value)
      const about: AboutWrite = { task, path, index, channel, ...more }
      return { index, key: store.key(name), value: store.wrap(name, encode({ about, type, data })) }
    }
    // Errors, interrupts and other special writes have fixed negative indexes.
    const all = writes.map(([channel, value], i): Write => [WRITES_IDX_MAP[channel] ?? i, channel, value])
    const ordinary = all.filter(([index]) => index >= 0)
    const records = await Promise.all(
      ordinary.length <= MAX_UNPACKED_WRITES
        ? all.map((write) => record(write))
        : [
            record([ordinary[0]![0], '', ordinary], { isPacked: true }),
            ...all.filter(([index]) => index < 0).map((write) => record(write)),
          ],
    )
    for (;;) {
      const [present, guard] = await Promise.all([store.kv.getMany(records.map(({ key }) => key)), check()])
      const txn = store.kv.txn().dynamic()
      if (ordinary.length > 0) guard(txn)
      for (const [i, { index, key, value }] of records.entries()) {
        // A special write replaces an earlier one. Of ordinary writes, the first one is kept.
        if (index >= 0) {
          if (present[i] !== undefined) continue
          txn.check(key, 0)
        }
        txn.put(key, value)
      }
      if ((await txn.commit()).ok) return
    }
  }

  /** Returns the writes in the order in which LangGraph applies them. */
  async of(place: Place, id: string): Promise<CheckpointPendingWrite[]> {
    const found: { order: ReturnType<typeof library.writesSortKey>; write: CheckpointPendingWrite }[] = []
    for await (const entry of this.#store.entries(keys.writes(place, id))) {
      const { about, type, data } = decode<AboutWrite>(entry.value)
      const loaded: unknown = await this.#serde().loadsTyped(type, data)
      const writes = about.isPacked === true ? (loaded as Write[]) : [[about.index, about.channel, loaded] as const]
      for (const [index, channel, value] of writes)
        found.push({ order: library.writesSortKey(about.path, about.task, index), write: [about.task, channel, value] })
    }
    return found.sort((a, b) => library.compareWritesSortKeys(a.order, b.order)).map(({ write }) => write)
  }
}
