// Sends a chunk of one of the journal's blocks, or of a value, to a replica that lacks it (PROTOCOL 7 H1, V3).
import { CHUNK_BYTES } from '@coppice/protocol'
import type { Index, NodeId, ReplicaToReplicaControl } from '@coppice/protocol'
import type { Journal } from '../../journal/journal.js'
import type { Block } from '../../journal/mark.js'
import type { Services } from '../../services/services.js'
import type { CopyPace } from '../transfer/copy-pace.js'
import type { ValueSource } from '../values/value-source.js'

type Needs = Pick<Services, 'bytes' | 'due' | 'recovered' | 'role' | 'step'>
type FetchSnapshot = Extract<ReplicaToReplicaControl, { kind: 'fetchSnapshot' }>
type Name = NonNullable<FetchSnapshot['block']>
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
  const block = beginningAt(journal, name.firstIndex).find(
    ({ length, crc }) => length === name.length && crc === name.crc,
  )
  if (block === undefined) return from === 0 ? s.due.between(() => readStart(s, name, answer)) : answer()
  // The whole block is verified for its first chunk. The receiver would notice damage too, but could not repair it here.
  const length = from === 0 ? block.length : Math.min(CHUNK_BYTES, block.length - from)
  const verify: OnRead = (read, error) => {
    if (read?.length === length && (from > 0 || s.bytes.crc32(read, 0, length) === block.crc)) return answer(read)
    if (block.at < journal.writtenTo) journalIo.suspect(block, error)
    answer()
  }
  readPart(s, block, from, length, verify)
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

function beginningAt(journal: Journal, firstIndex: Index): Block[] {
  const from = journal.findBlock((block) => block.firstIndex >= firstIndex)
  const to = journal.findBlock((block) => block.firstIndex > firstIndex)
  return journal.blocks.slice(from, to)
}
