// Sends a chunk of one of the journal's blocks, or of a value, to a replica that lacks it (PROTOCOL 7 H1, V3).
import { CHUNK_BYTES } from '@coppice/protocol'
import type { Index, NodeId } from '@coppice/protocol'
import type { Journal } from '../../journal/journal.ts'
import type { Block } from '../../journal/mark.ts'
import { Outline } from '../../journal/outline.ts'
import { bytesIn, isPacked, packedBytesOf } from '../../journal/values/packing.ts'
import type { Services } from '../../services/services.ts'
import type { CopyPace } from '../transfer/copy-pace.ts'
import type { ValueSource } from '../values/value-source.ts'
import type { FetchSnapshot, Name } from './block-fetcher.ts'

type Needs = Pick<Services, 'bytes' | 'due' | 'recovered' | 'role' | 'step'>
/** Receives bytes that begin with the requested chunk, or nothing if this replica has no intact copy. */
type Answer = (bytes?: Uint8Array) => void
type OnRead = (bytes: Uint8Array | undefined, error?: string) => void

/** Only the local copy is offered, because two replicas that lack a block would otherwise wait for each other. */
export function onFetchBlock(
  s: Needs,
  pace: CopyPace,
  values: ValueSource,
  to: NodeId,
  { token, snapshotId, chunk, block: name }: FetchSnapshot,
): void {
  const answer: Answer = (read) => {
    if (read === undefined || name === undefined)
      return s.step.send(to, { kind: 'fetchRefused', group: s.role.meta.group, token, reason: 'noSnapshot' })
    // A buffer in memory may be reused before the message is sent.
    const bytes = new Uint8Array(read.subarray(0, CHUNK_BYTES))
    const crc = bytes.length === name.length ? name.crc : s.bytes.crc32(bytes, 0, bytes.length)
    const sizes = { chunks: Math.ceil(name.length / CHUNK_BYTES), totalBytes: name.length }
    const origin = { snapshotId, index: name.firstIndex, lineage: [], ...sizes }
    pace.send(to, { kind: 'snapshotChunk', token, ...origin, chunk, crc, bytes })
  }
  const from = chunk * CHUNK_BYTES
  if (name === undefined || from >= name.length) answer()
  else if (name.within !== undefined) readWithin(s, name.firstIndex, name.within, from, answer)
  else if (name.key === undefined) readBlock(s, name, from, answer)
  else {
    const key = new Uint8Array(name.key.length)
    s.bytes.writeLatin1(key, name.key, 0)
    values.find({ ...name, key, version: name.firstIndex }, (value) => answer(value?.subarray(from)), name.reply)
  }
}

function readBlock(s: Needs, name: Name, from: number, answer: Answer): void {
  const { changes: journal, journalIo } = s.recovered
  if (journal.id === undefined) return answer()
  const block = blockNamed(journal, name)
  if (block === undefined) return from === 0 ? s.due.between(() => readStart(s, name, answer)) : answer()
  // The whole block is verified for its first chunk. The receiver would notice damage too, but could not repair it here.
  const length = from === 0 ? block.length : Math.min(CHUNK_BYTES, block.length - from)
  const verify: OnRead = (read, error) => {
    if (read?.length === length && (from > 0 || s.bytes.crc32(read, 0, length) === block.crc)) return answer(read)
    if (block.at < journal.writtenTo) journalIo.suspect(block, error)
    answer()
  }
  const mayBePacked =
    name.packed === true && from === 0 && journal.values?.isInUse === true && block.at < journal.writtenTo
  if (!mayBePacked) return readPart(s, block, from, length, verify)
  journalIo.reader.readStored(journal.id, [block], ({ bytes }) => {
    if (bytes !== undefined && !isPacked(bytes)) return verify(bytes)
    const isSendable =
      bytes !== undefined &&
      packedBytesOf(bytes) <= CHUNK_BYTES &&
      Outline.of(bytes, block.crc, s.bytes.crc32) !== undefined
    if (isSendable) answer(bytes.subarray(0, packedBytesOf(bytes)))
    else readPart(s, block, from, length, verify)
  })
}

/** Answers with the chunk at `from` of the joined parts. The receiver verifies them. */
function readWithin(
  s: Needs,
  firstIndex: Index,
  within: NonNullable<Name['within']>,
  from: number,
  answer: Answer,
): void {
  const journal = s.recovered.changes
  const block = journal.id === undefined ? undefined : blockNamed(journal, { firstIndex, ...within })
  const pieces: { readonly at: number; readonly length: number }[] = []
  let offset = 0
  let end = 0
  for (const [at, length] of within.parts) {
    if (at < end) return answer()
    end = at + length
    const [start, stop] = [Math.max(from - offset, 0), Math.min(from + CHUNK_BYTES - offset, length)]
    if (start < stop) pieces.push({ at: at + start, length: stop - start })
    offset += length
  }
  if (block === undefined || end > block.length || pieces.length === 0) return answer()
  const first = pieces[0]!.at
  readPart(s, block, first, pieces.at(-1)!.at + pieces.at(-1)!.length - first, (read) => {
    if (read === undefined) return answer()
    const chunk = new Uint8Array(bytesIn(pieces))
    let to = 0
    for (const { at, length } of pieces) {
      chunk.set(read.subarray(at - first, at - first + length), to)
      to += length
    }
    answer(chunk)
  })
}

/** A replica asks for the start of its open block if that lacks a damaged value (V3). */
function readStart(s: Needs, { firstIndex, length, crc }: Name, answer: Answer): void {
  const block = beginningAt(s.recovered.changes, firstIndex).at(-1)
  if (block === undefined || block.length < length) return answer()
  readPart(s, block, 0, length, (read) =>
    answer(read?.length === length && s.bytes.crc32(read, 0, length) === crc ? read : undefined),
  )
}

function readPart(s: Needs, block: Block, from: number, length: number, then: OnRead): void {
  const { changes: journal, journalIo } = s.recovered
  const { bytes, stored: { holes = [] } = {} } = block
  if (bytes === undefined)
    journalIo.reader.readPart(journal.id!, [block], { at: block.at + from, length }, (done) =>
      then(done.bytes, done.error),
    )
  else if (holes.length === 0) then(bytes.subarray(from, from + length))
  else {
    const copy = bytes.slice(0, block.length)
    journal.values!.fill(copy, holes, () => then(copy.subarray(from, from + length)))
  }
}

function blockNamed(journal: Journal, name: Pick<Name, 'firstIndex' | 'length' | 'crc'>): Block | undefined {
  return beginningAt(journal, name.firstIndex).find(({ length, crc }) => length === name.length && crc === name.crc)
}

function beginningAt(journal: Journal, firstIndex: Index): Block[] {
  const from = journal.findBlock((block) => block.firstIndex >= firstIndex)
  const to = journal.findBlock((block) => block.firstIndex > firstIndex)
  return journal.blocks.slice(from, to)
}
