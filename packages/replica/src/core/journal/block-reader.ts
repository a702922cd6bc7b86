// Reads blocks of a journal from the disk in their original form, with the large values that they name (PROTOCOL 7 V1).
// The callers verify the blocks.
import { CHUNK_BYTES, type Millis } from '@coppice/protocol'
import { HISTORY, JOURNAL } from '../tuning.js'
import type { Position } from './record.js'
import type { JournalDone, JournalRequest } from './requests.js'
import { gapAt, unpackBlock } from './values/packing.js'
import type { ValueStore } from './values/value-store.js'

/** Bytes of the journal. */
export interface Extent {
  readonly at: Position
  readonly length: number
}

type OnRead = (result: Pick<JournalDone, 'bytes' | 'error'>) => void

export class BlockReader {
  readonly #request: (request: JournalRequest, then: OnRead) => void
  readonly #values: ValueStore | undefined
  /** The long blocks that other replicas are fetching chunk by chunk. */
  readonly #begun = new Map<Extent, Uint8Array>()
  #clearAt: Millis = -Infinity

  constructor(request: (request: JournalRequest, then: OnRead) => void, values: ValueStore | undefined) {
    this.#request = request
    this.#values = values
  }

  /** Reads consecutive whole blocks. If a value is damaged, the result has both bytes and an error. */
  read(id: number, blocks: readonly Extent[], then: OnRead): void {
    const { at } = blocks[0]!
    const length = blocks.at(-1)!.at + blocks.at(-1)!.length - at
    const values = this.#values
    const sparse = values?.isInUse === true && { lengths: blocks.map((block) => block.length) }
    this.#request({ op: 'read', id, at, length, ...sparse }, (result) => {
      const { bytes } = result
      if (bytes === undefined || values?.isInUse !== true) return then(result)
      const gaps = blocks.flatMap((block) => {
        const from = block.at - at
        return unpackBlock(bytes.subarray(from, from + block.length)).map((gap) => gapAt(from + gap.at, gap))
      })
      values.fill(bytes, gaps, ([damaged]) =>
        then({ bytes, error: damaged && `the value at byte ${damaged.address} of the value files is damaged` }),
      )
    })
  }

  /** Reads a part of the consecutive `blocks`. */
  readPart(id: number, blocks: readonly Extent[], { at, length }: Extent, then: OnRead): void {
    if (this.#values?.isInUse !== true) return this.#request({ op: 'read', id, at, length }, then)
    const first = blocks[0]!
    const end = at + length - first.at
    const answer: OnRead = ({ bytes, error }) => {
      this.#begun.delete(first)
      if (bytes === undefined || error !== undefined) return then({ error })
      if (blocks.length === 1 && first.length > CHUNK_BYTES && end < first.length) this.#begun.set(first, bytes)
      if (this.#begun.size > HISTORY.maxFetches) this.#begun.delete(this.#begun.keys().next().value!)
      then({ bytes: bytes.subarray(end - length, end) })
    }
    const bytes = blocks.length === 1 ? this.#begun.get(first) : undefined
    if (bytes === undefined) this.read(id, blocks, answer)
    else answer({ bytes })
  }

  /** Frees the blocks whose fetches were abandoned. */
  trim(now: Millis): void {
    if (now < this.#clearAt) return
    this.#clearAt = now + JOURNAL.cacheIdleMs
    this.#begun.clear()
  }
}
