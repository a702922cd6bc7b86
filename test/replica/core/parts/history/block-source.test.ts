// A replica verifies the journal's blocks that it sends to others.
import { CHUNK_BYTES } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test, vi } from 'vitest'
import { BlockReader } from '../../../../../packages/replica/src/core/journal/block-reader.ts'
import { onFetchBlock } from '../../../../../packages/replica/src/core/parts/history/block-source.ts'

test('a block of several chunks is sent whole, and is refused and repaired once its last byte is damaged', () => {
  const file = Buffer.alloc(CHUNK_BYTES + 10, 'history')
  const block = { at: 0, firstIndex: 1, length: file.length, crc: nodeBytes.crc32(file, 0, file.length) }
  const changes = {
    id: 1,
    writtenTo: file.length,
    blocks: [block],
    findBlock: (is: (each: object) => boolean) => (is(block) ? 0 : 1),
  }
  const request = ({ at, length }: typeof block, then: (done: object) => void): void =>
    then({ bytes: file.subarray(at, at + length) })
  const [send, suspect] = [vi.fn(), vi.fn()]
  const s = {
    bytes: nodeBytes,
    recovered: { changes, journalIo: { reader: new BlockReader(request as never, undefined), suspect } },
    role: { meta: {} },
    step: { send },
  }
  const fetch = (chunk: number): { kind: string; bytes: Uint8Array } => {
    onFetchBlock(s as never, { send } as never, undefined as never, 'b', {
      kind: 'fetchSnapshot',
      group: 'g',
      token: 1,
      snapshotId: '',
      chunk,
      block,
    })
    return send.mock.lastCall![1]
  }
  expect(Buffer.concat([fetch(0).bytes, fetch(1).bytes]).equals(file)).toBe(true)
  file[file.length - 1]! ^= 1
  expect(fetch(0).kind).toBe('fetchRefused')
  expect(suspect).toHaveBeenCalledOnce()
})
