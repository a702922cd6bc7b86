// Reads blocks of a journal from the disk in their original form, with the large values that they name (PROTOCOL 7 V1).
// The callers verify the blocks.
import { CHUNK_BYTES, setNewest, type Millis } from '@coppice/protocol'
import { HISTORY, JOURNAL } from '../tuning.ts'
import type { Position } from './record.ts'
import type { JournalDone, JournalRequest } from './requests.ts'
import { gapAt, unpackBlock, type Gap } from './values/packing.ts'
import type { ValueStore } from './values/value-store.ts'

/** Bytes of the journal. */
export interface Extent {
  readonly at: Position
  readonly length: number
}

/** Returns the lowest position from which the ascending extents cover all bytes up to `end`. */
export function contiguousStart(extents: readonly Extent[], end: Position): Position {
  return extents.reduceRight((start, { at, length }) => (at < start && at + length >= start ? at : start), end)
}

type OnRead = (result: Pick<JournalDone, 'bytes' | 'error'>) => void

/** A block as the local files have it. The offsets of its gaps count from its own start. */
export interface LocalBlock {
  readonly at: Position
  readonly bytes: Uint8Array
  readonly gaps: readonly Gap[]
  readonly damaged: readonly Gap[]
}

/** `parts` are views of `bytes`. There are none if the journal's files cannot be read. */
export interface LocalBlocks extends Pick<JournalDone, 'bytes' | 'error'> {
  readonly parts: readonly LocalBlock[]
}

export class BlockReader {
  /** Fills the damaged gaps of a block from other replicas. It is replaced once the core runs. */
  complete = (_block: LocalBlock, then: (isWhole: boolean) => void): void => then(false)
  readonly #request: (request: JournalRequest, then: OnRead) => void
  readonly #values: ValueStore | undefined
  /** The long blocks that other replicas are fetching chunk by chunk. */
  readonly #begun = new Map<Extent, Uint8Array>()
  #clearAt: Millis = -Infinity

  constructor(request: (request: JournalRequest, then: OnRead) => void, values: ValueStore | undefined) {
    this.#request = request
    this.#values = values
  }

  /** Reads consecutive whole blocks. If no intact copy of a value is found, the result has both bytes and an error. */
  read(id: number, blocks: readonly Extent[], then: (read: LocalBlocks) => void): void {
    this.readLocal(id, blocks, ({ bytes, error, parts }) => {
      const lacking = parts.filter(({ damaged }) => damaged.length > 0)
      const completeNext = (): void => {
        const part = lacking.shift()
        if (part === undefined) return then({ bytes, error, parts })
        const reason = `the value at byte ${part.damaged[0]!.address} of the value files is damaged`
        this.complete(part, (isWhole) => (isWhole ? completeNext() : then({ bytes, error: reason, parts })))
      }
      completeNext()
    })
  }

  /** Reads consecutive whole blocks as they are stored, which may be in their packed form. */
  readStored(id: number, blocks: readonly Extent[], then: OnRead): void {
    const { at } = blocks[0]!
    const length = blocks.at(-1)!.at + blocks.at(-1)!.length - at
    const sparse = this.#values?.isInUse === true && { lengths: blocks.map((block) => block.length) }
    this.#request({ op: 'read', id, at, length, ...sparse }, then)
  }

  /** Like `read`, but asks no other replica. */
  readLocal(id: number, blocks: readonly Extent[], then: (read: LocalBlocks) => void): void {
    const { at } = blocks[0]!
    const values = this.#values
    this.readStored(id, blocks, ({ bytes, error }) => {
      if (bytes === undefined) return then({ error, parts: [] })
      const parts = blocks.map((block) => {
        const own = bytes.subarray(block.at - at, block.at - at + block.length)
        return {
          at: block.at,
          bytes: own,
          gaps: values?.isInUse === true ? unpackBlock(own) : [],
          damaged: [] as Gap[],
        }
      })
      const gaps = parts.flatMap((part) => part.gaps.map((gap) => gapAt(part.at - at + gap.at, gap)))
      if (gaps.length === 0) return then({ bytes, parts })
      values!.fill(bytes, gaps, (damaged) => {
        for (const gap of damaged) {
          const part = parts.findLast((each) => each.at <= at + gap.at)!
          part.damaged.push(gapAt(at + gap.at - part.at, gap))
        }
        then({ bytes, parts })
      })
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
      if (blocks.length === 1 && first.length > CHUNK_BYTES && end < first.length)
        setNewest(this.#begun, first, bytes, HISTORY.maxFetches)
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
