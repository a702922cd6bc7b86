// At the memory limit, deleting needs no memory: neither the history nor a snapshot in progress grows by it.
import { nodeBytes } from '@coppice/runtime'
import { encodeDelete, encodePut, KvMachine } from '@coppice/vkv/core'
import { decodePastStatus, encodeDeleteRange, encodePastOfKey, QUERY_GET_AT } from '@coppice/vkv/internal'
import type { StateCapture } from '@coppice/replica'
import { expect, test } from 'vitest'
import type { Log } from '../../../packages/replica/src/core/storage/log/log.ts'
import { Space } from '../../../packages/replica/src/core/services/space.ts'
import { JournaledMachine } from '../support/journaled-machine.ts'
import { bytes, DrivenMachine } from '../support/machine-help.ts'

const MiB = 1024 * 1024

function filled(count: number, valueBytes: number): DrivenMachine {
  const driven = new DrivenMachine([])
  for (let i = 0; i < count; i++) driven.apply(encodePut(bytes(`k/${i}`), new Uint8Array(valueBytes).fill(i)))
  return driven
}

/** A store whose journal is on a disk, and whose replica has no memory to spare. */
function atTheLimit(count: number, valueBytes: number): JournaledMachine {
  const m = new JournaledMachine(40 * MiB, 128 * MiB)
  for (let i = 0; i < count; i++) m.apply(encodePut(bytes(`k/${i}`), new Uint8Array(valueBytes).fill(i)))
  m.machine.limitHistoryGrowth(0)
  return m
}

function statusAt(m: JournaledMachine, at: number): string {
  const query = encodePastOfKey(QUERY_GET_AT, bytes('k/0'), at)
  return decodePastStatus(m.read(query, (reply) => decodePastStatus(reply).kind === 'looking')).kind
}

function piecesOf(capture: StateCapture): Uint8Array[] {
  const pieces: Uint8Array[] = []
  for (let piece = capture.next(65_536); piece !== undefined; piece = capture.next(65_536)) pieces.push(piece.slice())
  return pieces
}

test.each([8_000, 2 * MiB])(
  'deleting values of %i bytes at the limit, faster than the disk takes them, ends the history instead of using memory',
  (size) => {
    const m = atTheLimit(Math.floor((16 * MiB) / size), size)
    const full = m.log.length
    m.isDiskStalled = true
    while (m.machine.counts.keys > 0) m.apply(encodeDeleteRange({ prefix: bytes('k/') }, 0))
    expect(m.journal.pendingBytes).toBeLessThanOrEqual(4.1 * MiB)
    expect(m.machine.size.spareBytes).toBeGreaterThan(15 * MiB)
    expect(statusAt(m, full)).toBe('gone')
    expect(statusAt(m, m.log.length)).toBe('ok')
  },
)

test('deletes at the limit can still be undone if the disk keeps up', () => {
  const m = atTheLimit(1_000, 8_000)
  for (let i = 0; i < 1_000; i++) m.apply(encodeDelete(bytes(`k/${i}`)))
  expect(statusAt(m, 1_000)).toBe('ok')
})

test('a snapshot in progress keeps deleted records instead of copying them, and frees them as it writes them', () => {
  const driven = filled(1_000, 8_000)
  const { keys } = driven.machine
  const [hash, used] = [driven.machine.hash(), keys.usedBytes]
  const capture = driven.machine.getState()
  driven.apply(encodeDeleteRange({ prefix: bytes('k/') }, 0))
  expect([keys.count, keys.usedBytes]).toEqual([0, used])
  const loaded = new KvMachine(nodeBytes)
  loaded.use(driven.machine.digest)
  const loader = loaded.setState()
  for (const piece of piecesOf(capture)) loader.add(piece)
  loader.finish()
  expect(loaded.hash()).toBe(hash)
  expect(keys.usedBytes).toBe(0)
})

test('a snapshot that is abandoned frees the deleted records that it kept', () => {
  const driven = filled(100, 20_000)
  const capture = driven.machine.getState()
  driven.apply(encodeDeleteRange({ prefix: bytes('k/') }, 0))
  capture.release()
  expect(driven.machine.keys.usedBytes).toBe(0)
})

test('the growth of the state since the last measurement counts as used memory', () => {
  const space = new Space()
  const memory = { freeBytes: 200 * MiB, limitBytes: 384 * MiB }
  const look = (bytes: number): void => space.look(2 ** 40, memory, {} as Log, { bytes, spareBytes: 0 })
  look(100 * MiB)
  expect([space.shortage, space.historyGrowthBytes]).toEqual([undefined, 32 * MiB])
  look(260 * MiB)
  expect([space.shortage, space.historyGrowthBytes]).toEqual(['has only 40 MiB of memory left', 0])
})
