// A value in the value files, which is read only if its bytes are needed (PROTOCOL 7 V3).
import type { Writer } from '@coppice/protocol'
import type { Journal, ValueRef, ValueStore } from '@coppice/replica'
import type { KeyValue } from '../wire/etcd/model.js'
import type { Table } from '../table/table.js'

export class StoredValue {
  readonly reference: ValueRef
  readonly #values: ValueStore

  constructor(values: ValueStore, reference: ValueRef) {
    this.#values = values
    this.reference = reference
  }

  /** Returns the value of a record if it is in the value files. */
  static of(table: Table, handle: number): StoredValue | undefined {
    const reference = table.referenceOf(handle)
    return reference && new StoredValue(table.values!, reference)
  }

  /** Returns the previous value of the change at b[start] if its block lacks it. */
  static before(journal: Journal, b: Uint8Array, start: number): StoredValue | undefined {
    const reference = journal.holeBefore(b, start)
    return reference && new StoredValue(journal.values!, reference)
  }

  get length(): number {
    return this.reference.length
  }

  /** Waits for the disk. */
  read(): Uint8Array {
    return this.#values.read(this.reference)
  }

  /** Returns false if the length or the checksum shows that the value differs. */
  mayEqual(other: Uint8Array): boolean {
    return other.length === this.length && this.#values.matches(this.reference, other, 0)
  }

  /** See `Table.writeValue`. */
  writeTo(out: Writer): void {
    this.#values.writeTo(this.reference, out)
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
