// The model of the journal's files (PROTOCOL 7): what they hold after a sequence of requests.
import type { Block, JournalRequest, Position, SnapshotHeader } from '@coppice/replica'
import {
  contiguousStart,
  decodeMark,
  isScrubRequest,
  markNeededValues,
  storedEnd,
} from '@coppice/replica/internal/journal'
import { unpackBlock, unpackChunk, type FillRequest, type ScrubProgress } from '@coppice/replica/internal/journal'
import { ValueContent, type Extent } from './value-content.ts'

export type JournalExtent = Extent

export class JournalContent {
  /** The extents of each journal, in ascending order. */
  readonly extentsById = new Map<number, JournalExtent[]>()
  readonly values = new ValueContent()
  scrubProgress: ScrubProgress = {}

  /** Executes a request. A read returns its bytes, or undefined if some are missing. */
  execute(request: JournalRequest): Uint8Array | undefined {
    if (request.op === 'saveScrub') this.scrubProgress = { ...this.scrubProgress, ...request.progress }
    if (isScrubRequest(request)) return undefined
    if (!('id' in request)) return void this.values.execute(request)
    const { id } = request
    const extents = this.extentsById.get(id) ?? []
    this.extentsById.set(id, extents)
    switch (request.op) {
      case 'read':
        return read(extents, request.at, request.length)
      case 'append': {
        const { at, holeBytes = 0 } = request
        const bytes = new Uint8Array(request.bytes.length + holeBytes)
        bytes.set(request.bytes)
        while (extents.length > 0 && extents.at(-1)!.at >= at) extents.pop()
        const last = extents.at(-1)
        if (last !== undefined) last.bytes = last.bytes.subarray(0, at - last.at)
        extents.push({ at, bytes, isDurable: false })
        break
      }
      case 'fill':
        this.extentsById.set(id, filled(extents, request))
        break
      case 'link': {
        const { source, from, to } = request
        const linked = (this.extentsById.get(source) ?? [])
          .filter((extent) => extent.at < to && endOf(extent) > from)
          .map(({ at, bytes }) => ({
            at: Math.max(at, from),
            bytes: bytes.slice(Math.max(0, from - at), to - at),
            isDurable: false,
          }))
        this.extentsById.set(id, [...linked, ...extents.filter(({ at }) => at >= to)])
        break
      }
      case 'sync':
        for (const extent of extents) extent.isDurable = true
        break
      case 'drop':
        while (extents.length > 0 && endOf(extents[0]!) <= request.below) extents.shift()
        break
      case 'keep':
        for (const other of this.extentsById.keys()) if (other !== id) this.extentsById.delete(other)
    }
    return undefined
  }

  /** Returns a block with the gaps that remain to be filled, or undefined if it is missing. */
  readBlock(id: number, at: Position, length: number): ReturnType<typeof unpackChunk> | undefined {
    const bytes = this.execute({ op: 'read', id, at, length })
    return bytes && { bytes, gaps: unpackBlock(bytes) }
  }

  /** Returns a stored chunk of a snapshot with its values. */
  withValues(chunk: Uint8Array): Uint8Array {
    const { bytes, gaps } = unpackChunk(chunk)
    this.values.execute({ op: 'readValues', into: bytes, gaps })
    return bytes
  }

  /** Removes every value that a store with this snapshot may remove (V4). */
  reclaim({ journal, values }: SnapshotHeader, chunks: readonly Uint8Array[]): void {
    if (values === undefined) return
    this.values.reclaim(values.end, (keep) => {
      const reads = markNeededValues(chunks.length, journal && decodeMark(journal), values, keep)
      for (let read = reads.next().value; read !== undefined;)
        read = reads.next(read.op === 'chunk' ? chunks[read.chunk] : this.execute(read)).value
    })
  }

  /** Returns the bytes of a snapshot's journal from `start` on that this lacks. */
  missingFrom(header: SnapshotHeader | undefined, start: Position): { id: number; at: Position; length: number }[] {
    if (header?.journal === undefined) return []
    const { id, blocks, open } = decodeMark(header.journal)
    const lacks = (block: Block): boolean => this.startOf(id, block.at + block.length) > block.at
    return blocks
      .filter((block) => block !== open && block.at >= start && lacks(block))
      .map(({ at, length }) => ({ id, at, length }))
  }

  /** Returns the position from which this has the journal that a snapshot names. */
  startFor(header: SnapshotHeader | undefined): Position {
    if (header?.journal === undefined) return 0
    const mark = decodeMark(header.journal)
    return this.startOf(mark.id, storedEnd(mark))
  }

  /** Returns the lowest position from which all bytes up to `end` exist. */
  startOf(id: number, end: Position): Position {
    const extents = (this.extentsById.get(id) ?? []).map(({ at, bytes }) => ({ at, length: bytes.length }))
    return contiguousStart(extents, end)
  }
}

function endOf({ at, bytes }: JournalExtent): Position {
  return at + bytes.length
}

function filled(extents: readonly JournalExtent[], { at, blocks, lengths }: FillRequest): JournalExtent[] {
  let end = at
  const added = blocks.map((block, i) => {
    const bytes = new Uint8Array(lengths?.[i] ?? block.length)
    bytes.set(block)
    end += bytes.length
    return { at: end - bytes.length, bytes, isDurable: true }
  })
  const before = extents.filter((e) => e.at < at).map((e) => ({ ...e, bytes: e.bytes.subarray(0, at - e.at) }))
  const after = extents
    .filter((e) => endOf(e) > end)
    .map((e) => (e.at >= end ? e : { ...e, at: end, bytes: e.bytes.subarray(end - e.at) }))
  return [...before, ...added, ...after]
}

function read(extents: readonly JournalExtent[], at: Position, length: number): Uint8Array | undefined {
  const out = new Uint8Array(length)
  let next = at
  for (const extent of extents) {
    if (extent.at > next || endOf(extent) <= next) continue
    const part = extent.bytes.subarray(next - extent.at, at + length - extent.at)
    out.set(part, next - at)
    next += part.length
  }
  return next === at + length ? out : undefined
}
