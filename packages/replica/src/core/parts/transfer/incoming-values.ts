// Writes the large values of a snapshot that is being fetched to the value files (PROTOCOL 7 V2).
import { DecodeError } from '@coppice/protocol'
import { isPacked } from '../../journal/values/packing.ts'
import type { ValueMark } from '../../journal/values/ports.ts'
import type { Services } from '../../services/services.ts'
import { ChunkPacker, NEEDS_VALUE_FILES } from '../../storage/snapshot/chunk-packer.ts'
import { VALUES } from '../../tuning.ts'

type Needs = Pick<Services, 'log' | 'options' | 'recovered' | 'rules' | 'step'>

export class IncomingValues {
  readonly #s: Needs
  readonly #packer: ChunkPacker | undefined
  #unsynced = 0

  /** With `isResumed`, it takes over the values that the previous process had received. */
  constructor(s: Needs, isResumed: boolean) {
    const { values } = s.recovered.changes
    this.#s = s
    this.#packer = values && new ChunkPacker(values, s.rules.journalUser!.values!)
    if (isResumed) this.#packer?.ranges.push({ ...s.recovered.unfinishedValues })
  }

  /** Returns the chunk as this replica stores it. Throws a DecodeError if it is malformed. */
  pack(chunk: Uint8Array, totalBytes: number): Uint8Array {
    if (this.#packer === undefined && isPacked(chunk)) throw new DecodeError(NEEDS_VALUE_FILES)
    if (this.#packer === undefined) return chunk
    const packed = this.#packer.pack(chunk, totalBytes, 2 * this.#s.log.snapshotBytes)
    this.#s.recovered.changes.values!.incoming = { bytes: this.#bytes, until: Infinity }
    // V7: the next core looks for the missing values as soon as it starts.
    const damaged = this.#packer.missing
    if (damaged !== undefined && this.#s.options.scrub !== undefined)
      this.#s.recovered.journalIo.request({ op: 'saveScrub', progress: { damaged } })
    return packed
  }

  /**
   * Calls `write` for a chunk once its values are durable, because a restart continues with the stored chunks. A packed
   * chunk is small, so it counts as `written` at once, and many share a sync.
   */
  store(isSmall: boolean, write: (written: () => void) => void, written: () => void): void {
    const isEarly = this.#unsynced++ < VALUES.maxUnsyncedChunks && isSmall
    this.sync(() =>
      write(() => {
        this.#unsynced--
        if (!isEarly) written()
      }),
    )
    if (isEarly) written()
  }

  get #bytes(): number {
    return this.#packer?.ranges.reduce((sum, { from, to }) => sum + to - from, 0) ?? 0
  }

  /** Calls `then`, in the order of the calls and perhaps at once, when all values so far are durable. */
  sync(then: () => void): void {
    const { values } = this.#s.recovered.changes
    if (values === undefined) then()
    else values.writer.sync(then)
  }

  mark(): ValueMark | undefined {
    return this.#s.recovered.changes.values?.mark([], this.#bytes)
  }

  /** Call it only when no stored chunk names the values any more. What remains is reclaimed after the next snapshot. */
  discard(): void {
    const { values } = this.#s.recovered.changes
    if (values !== undefined) values.incoming = { bytes: this.#bytes, until: this.#s.step.now + VALUES.removalMs }
    for (const range of this.#packer?.ranges ?? [])
      if (range.from < range.to) this.#s.recovered.journalIo.request({ op: 'dropValues', ...range })
  }
}
