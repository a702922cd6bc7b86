// The cost of etcd's lists and searches, counted in the values that they read from the value files.
import * as etcd from '@coppice/vkv/etcd'
import { expect, test, vi } from 'vitest'
import { readRange } from '../../../packages/etcd-api/src/store/read-range.ts'
import { checked } from '../../../packages/etcd-api/src/store/store.ts'
import { JournaledMachine } from '../../vkv/support/journaled-machine.ts'
import { bytes, text } from '../../vkv/support/machine-help.ts'

const KEYS = 600
const ALL = etcd.plainRange(bytes('k'), bytes('l'))
const valueOf = (key: string, round: number) => `${key} ${round}`.padEnd(2_000)

/** Writes every key three times. `revisions` has the revision after each round. */
function started() {
  const m = new JournaledMachine(256 * 1024, 64 * 1024 * 1024, true)
  const put = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
  const revisions = [0, 1, 2].map((round) => {
    for (let i = 0; i < KEYS; i++) {
      const success = [{ requestPut: { ...put, key: bytes(`k${i}`), value: bytes(valueOf(`k${i}`, round)) } }]
      m.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } }))
    }
    return m.log.length
  })
  m.snapshot()
  m.crash()
  const read = async (request: etcd.EtcdRequest) =>
    checked(
      etcd.decodeEtcdReply(m.read(etcd.encodeEtcdRequest(request), ([status]) => status === etcd.EtcdStatus.INDEXING)),
    )
  const list = async (range: Partial<etcd.RangeRequest>) => {
    const { kvs } = await readRange(read, { ...ALL, ...range }, { produce: () => Infinity, hold: () => undefined })
    const all: etcd.KeyValue[] = []
    if ('pages' in kvs) for await (const page of kvs.pages()) all.push(...page)
    return all
  }
  return { m, revisions, list }
}

test.each<[string, number, Partial<etcd.RangeRequest>]>([
  ['a list', KEYS, {}],
  ['a list with a limit', 50, { limit: 50 }],
  ['a list of keys', 0, { keysOnly: true }],
  ['a count', 0, { countOnly: true }],
  ['a filter', 5, { maxCreateRevision: 5 }],
  ['a search for the newest keys', 3, { sortTarget: etcd.SortTarget.MOD, sortOrder: etcd.SORT_DESCEND, limit: 3 }],
  ['a get', 1, etcd.plainRange(bytes('k7'))],
])('%s reads only the %i values that it returns, also in the past', async (_, values, range) => {
  const { m, revisions, list } = started()
  const reads = vi.spyOn(m.disk.values, 'read')
  for (const round of [0, 2]) {
    reads.mockClear()
    const kvs = (await list({ ...range, revision: revisions[round]! })).filter(({ value }) => value.length > 0)
    expect(kvs.map(({ value }) => text(value))).toEqual(kvs.map(({ key }) => valueOf(text(key)!, round)))
    expect([kvs.length, reads.mock.calls.length]).toEqual([values, values])
  }
})

test('a list fails before its response begins if one of its values is lost', async () => {
  const { m, revisions, list } = started()
  const { keys } = m.machine
  const value = keys.namedValueOf(keys.find(bytes('k9'), 0, 2))!
  m.journal.values!.lost.set(value.address, value)
  await expect(list({ revision: revisions[2]! })).rejects.toMatchObject({ value: { key: bytes('k9') } })
  expect(await list({ revision: revisions[2]!, keysOnly: true })).toHaveLength(KEYS)
})
