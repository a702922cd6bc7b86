// The values that a backup reads for its key history.
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import type { Gap } from '../../../../packages/replica/src/core/journal/values/packing.ts'
import { withHistory } from '../../../../packages/replica/src/shell/backup/held-history.ts'
import { JournaledMachine } from '../../../vkv/support/journaled-machine.ts'
import { put } from '../../../vkv/support/watched-machine.ts'

const [KEYS, VALUE_BYTES] = [300, 2_000]

/** Backs up keys that were written twice. `isDamaged` selects reads of values by their number. */
async function backUp({ lacksValues = false, isDamaged = (_read: number): boolean => false }) {
  const m = new JournaledMachine(64 * 1024, 64 * 1024 * 1024, true)
  for (let i = 0; i < 2 * KEYS; i++) {
    const txn = { compare: [], success: [put(`k${i % KEYS}`, VALUE_BYTES + i)], failure: [] }
    m.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn }))
  }
  const { header } = m.snapshot()
  const state = {
    snapshot: header,
    readSnapshot: () => new Uint8Array(0),
    lostIn: () => (lacksValues ? [] : undefined),
  }
  const hold = (id: number) => ({
    read: (at: number, length: number) => m.disk.execute({ op: 'read', id, at, length }),
  })
  let reads = 0
  const execute = ({ into, gaps }: { into: Uint8Array; gaps: Gap[] }): void => {
    for (const gap of gaps) {
      m.disk.values.read(gap, into, gap.at)
      if (isDamaged(reads++)) into[gap.at]! ^= 1
    }
  }
  const held = withHistory(state as never, { startOf: () => 0, hold } as never, { execute } as never, undefined, 0)
  const chunks: Uint8Array[] = []
  for (let chunk = 0; chunk < held.snapshot!.chunks; chunk++) chunks.push(await held.readSnapshot(chunk))
  return { bytes: Buffer.concat(chunks), reads, lacksHistory: held.lacksHistory!() }
}

test('a backup reads only the values that it contains, unless its state lacks one', async () => {
  const usual = await backUp({})
  const partial = await backUp({ lacksValues: true })
  expect(usual.lacksHistory).toBe(false)
  expect(usual.reads).toBeLessThanOrEqual(usual.bytes.length / VALUE_BYTES)
  expect(partial.reads).toBeGreaterThan(2 * usual.reads)
  expect(usual.bytes.equals(partial.bytes)).toBe(true)
})

test.each([
  ['new', 0],
  ['previous', KEYS / 2],
])('a backup notices a damaged %s value', async (_kind, damaged) => {
  expect((await backUp({ isDamaged: (read) => read === damaged })).lacksHistory).toBe(true)
})
