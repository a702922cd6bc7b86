// A value in the value files, which is read only if its bytes are needed (PROTOCOL 7 V3).
import { CHANGE_HEADER_BYTES, changeTopicEnd, readU53, type Writer } from '@coppice/protocol'
import { UNDO, type Job, type Journal, type NamedValue, type ValueStore } from '@coppice/replica'
import type { KeyValue } from '../wire/etcd/model.ts'
import type { Table } from '../table/table.ts'

/** The values that a scan holds in memory together. */
const BATCH_BYTES = 4 * 1024 * 1024

export class StoredValue {
  readonly reference: NamedValue
  readonly #values: ValueStore

  constructor(values: ValueStore, reference: NamedValue) {
    this.#values = values
    this.reference = reference
  }

  /** Returns the value of a record if it is in the value files. */
  static of(table: Table, handle: number): StoredValue | undefined {
    const reference = table.namedValueOf(handle)
    return reference && new StoredValue(table.values!, reference)
  }

  /** Returns the previous value of the change at b[start] if its block lacks it. */
  static before(journal: Journal, b: Uint8Array, undoAt: number, start: number): StoredValue | undefined {
    const reference = journal.holeBefore(b, start)
    if (reference === undefined) return undefined
    const key = b.slice(start + CHANGE_HEADER_BYTES, changeTopicEnd(b, start))
    const { address, length, crc } = reference
    return new StoredValue(journal.values!, { address, length, crc, key, version: readU53(b, undoAt + UNDO.version) })
  }

  get length(): number {
    return this.reference.length
  }

  /** May throw ValueNotLoaded. */
  read(): Uint8Array {
    return this.#values.job.read(this.reference)
  }

  /** Like `read`, for a job that can pause. */
  load(): Job<Uint8Array> {
    return this.#values.job.readOrWait(this.reference)
  }

  /** Returns false if the length or the checksum shows that the value differs. */
  mayEqual(other: Uint8Array): boolean {
    return other.length === this.length && this.#values.matches(this.reference, other, 0)
  }

  /** See `Table.writeValue`. */
  writeTo(out: Writer): void {
    this.#values.job.writeTo(this.reference, out)
  }
}

/** A key of the etcd API whose value is in the value files. */
export class StoredKeyValue implements KeyValue {
  readonly key: Uint8Array
  readonly stored: StoredValue
  createRevision = 0
  modRevision = 0
  version = 0
  lease = 0n

  constructor(key: Uint8Array, stored: StoredValue) {
    this.key = key
    this.stored = stored
  }

  get value(): Uint8Array {
    return this.stored.read()
  }
}

/** See `StoredValue.load`. */
export function* loadValue(kv: KeyValue): Job<Uint8Array> {
  return kv instanceof StoredKeyValue ? yield* kv.stored.load() : kv.value
}

/** Divides values into batches that fit into memory. There is always at least one, which may be empty. */
export function batchesOf<Value extends NamedValue>(values: readonly Value[]): Value[][] {
  const batches: Value[][] = [[]]
  let bytes = 0
  for (const value of values) {
    if (bytes >= BATCH_BYTES) {
      batches.push([])
      bytes = 0
    }
    batches.at(-1)!.push(value)
    bytes += value.length
  }
  return batches
}
