// Moves the large values of snapshot chunks that come from another replica or from a backup to the value files (PROTOCOL 7
// V1), so that they never have to fit into memory.
import { readsValueFiles, THIS_RELEASE, type BytesPort } from '@coppice/protocol'
import type { ReplicaOptions } from '../../io.js'
import { PIECE_MACHINE } from '../../journal/pieces.js'
import { bytesIn, gapAt, pack } from '../../journal/values/packing.js'
import type { ValueTable } from '../../journal/values/ports.js'
import { ValueStore } from '../../journal/values/value-store.js'
import type { MachineRules } from '../../state/state-machine.js'

/** Returns a store for the large values of this state machine, if both it and the host support one. */
export function valueStoreFor(
  machine: MachineRules,
  { values, holdVersion = THIS_RELEASE }: Pick<ReplicaOptions, 'values' | 'holdVersion'>,
  bytes: BytesPort,
): ValueStore | undefined {
  return values && machine.journalUser?.values && new ValueStore(values, bytes, !readsValueFiles(holdVersion))
}

export class ChunkPacker {
  /** The ranges of addresses that hold nothing but the values of these chunks. */
  readonly ranges: { readonly from: number; to: number }[] = []
  readonly #values: ValueStore
  readonly #table: ValueTable
  #largeBytes = 0

  constructor(values: ValueStore, table: ValueTable) {
    this.#values = values
    this.#table = table
  }

  /**
   * Returns the chunk as this replica stores it, in a snapshot of `totalBytes`. Throws a DecodeError if it is malformed.
   * On a tight disk, up to `reusableBytes` of values stay in their chunks, which can reuse the space of earlier snapshots.
   */
  pack(chunk: Uint8Array, totalBytes = 0, reusableBytes = 0): Uint8Array {
    const values = this.#values
    const places = chunk[0] === PIECE_MACHINE ? this.#table.locate(chunk.subarray(1)) : []
    this.#largeBytes += bytesIn(places)
    const neededBytes = this.#largeBytes > reusableBytes ? -Infinity : totalBytes
    if (places.length === 0 || !values.accepts(this.#largeBytes, neededBytes)) return chunk
    const from = values.writer.end
    const gaps = places.map(({ at, length }) => gapAt(1 + at, values.add(chunk, 1 + at, 1 + at + length)))
    if (this.ranges.at(-1)?.to !== from) this.ranges.push({ from, to: from })
    this.ranges.at(-1)!.to = values.writer.end
    return pack(chunk, gaps)
  }
}
