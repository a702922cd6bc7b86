// Sends a chunk of one of the journal's blocks to a replica that lacks it (PROTOCOL 7 H1).
import { CHUNK_BYTES } from '@coppice/protocol'
import type { NodeId, ReplicaToReplicaControl } from '@coppice/protocol'
import type { Journal } from '../../journal/journal.js'
import type { Block } from '../../journal/mark.js'
import type { Services } from '../../services/services.js'
import type { CopyPace } from '../transfer/copy-pace.js'

type Needs = Pick<Services, 'bytes' | 'recovered' | 'role' | 'step'>
type FetchSnapshot = Extract<ReplicaToReplicaControl, { kind: 'fetchSnapshot' }>

/** Only the local copy is offered, because two replicas that lack a block would otherwise wait for each other. */
export function onFetchBlock(
  s: Needs,
  pace: CopyPace,
  to: NodeId,
  { token, snapshotId, chunk, block: name }: FetchSnapshot,
): void {
  const { changes: journal, journalIo } = s.recovered
  const refuse = (): void =>
    s.step.send(to, { kind: 'fetchRefused', group: s.role.meta.group, token, reason: 'noSnapshot' })
  const block = name && find(journal, name)
  const from = chunk * CHUNK_BYTES
  if (block === undefined || journal.id === undefined || from >= block.length) return refuse()
  // The whole block is verified for its first chunk. The receiver would notice damage too, but could not repair it here.
  const length = chunk === 0 ? block.length : Math.min(CHUNK_BYTES, block.length - from)
  const answer = (read: Uint8Array | undefined, error?: string): void => {
    if (read?.length !== length || (chunk === 0 && s.bytes.crc32(read, 0, length) !== block.crc)) {
      journalIo.suspect(block, error)
      return refuse()
    }
    // The buffer of a block in memory may be reused before the message is sent.
    const bytes = new Uint8Array(read.subarray(0, CHUNK_BYTES))
    const crc = bytes.length === block.length ? block.crc : s.bytes.crc32(bytes, 0, bytes.length)
    const sizes = { chunks: Math.ceil(block.length / CHUNK_BYTES), totalBytes: block.length }
    pace.send(to, {
      kind: 'snapshotChunk',
      token,
      snapshotId,
      index: block.firstIndex,
      lineage: [],
      chunk,
      ...sizes,
      crc,
      bytes,
    })
  }
  if (block.bytes !== undefined) return answer(block.bytes.subarray(from, from + length))
  journalIo.request({ op: 'read', id: journal.id, at: block.at + from, length }, (done) =>
    answer(done.bytes, done.error),
  )
}

function find(journal: Journal, { firstIndex, length, crc }: NonNullable<FetchSnapshot['block']>): Block | undefined {
  const from = journal.findBlock((block) => block.firstIndex >= firstIndex)
  const to = journal.findBlock((block) => block.firstIndex > firstIndex)
  return journal.blocks.slice(from, to).find((block) => block.length === length && block.crc === crc)
}
