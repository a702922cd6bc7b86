// The cost of lists and counts at an earlier revision, counted in reads of the journal. A copy of the keys at each
// revision is the reference for their results.
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { readRange } from '../../../packages/etcd-api/src/store/read-range.ts'
import { checked } from '../../../packages/etcd-api/src/store/store.ts'
import { rounds } from '../../kit/index.mjs'
import fc from '../../kit/seeded-fast-check.ts'
import { JournaledMachine } from '../../vkv/support/journaled-machine.ts'
import { bytes, text } from '../../vkv/support/machine-help.ts'

function started(changeBytes: number) {
  const m = new JournaledMachine(changeBytes, 64 * 1024 * 1024)
  const keys = new Map<string, string>()
  const run = (step: etcd.RequestOp) => {
    const txn = { compare: [], success: [step], failure: [] }
    const { revision } = etcd.decodeEtcdReply(
      m.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn })),
    )
    return { revision, keys: new Map(keys) }
  }
  const put = (key: string) => {
    keys.set(key, `${m.log.length}`.padEnd(100))
    const flags = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
    return run({ requestPut: { ...flags, key: bytes(key), value: bytes(keys.get(key)!) } })
  }
  const remove = (key: string) => {
    keys.delete(key)
    return run({ requestDeleteRange: { ...etcd.plainRange(bytes(key)), prevKv: false } })
  }
  const read = async (request: etcd.EtcdRequest) =>
    checked(
      etcd.decodeEtcdReply(m.read(etcd.encodeEtcdRequest(request), ([status]) => status === etcd.EtcdStatus.INDEXING)),
    )
  /** Checks a list or a count of [from, to) against the copy, and returns the number of reads that it has taken. */
  const check = async (past: ReturnType<typeof run>, from: string, to: string, countOnly: boolean): Promise<number> => {
    const before = m.reads
    const range = { ...etcd.plainRange(bytes(from), bytes(to)), revision: past.revision, countOnly }
    const { kvs, count } = await readRange(read, range, { produce: () => Infinity, hold: () => undefined })
    const listed: string[][] = []
    if ('pages' in kvs)
      for await (const page of kvs.pages()) listed.push(...page.map((kv) => [text(kv.key)!, text(kv.value)!]))
    const expected = [...past.keys].filter(([key]) => key >= from && key < to).sort()
    expect([count, listed]).toEqual([expected.length, countOnly ? [] : expected])
    return m.reads - before
  }
  return { m, put, remove, check }
}

test('a count or a list of hot keys does not read their later overwrites, although other keys come and go', async () => {
  const { m, put, remove, check } = started(32 * 1024)
  const revisions = Array.from({ length: 300 }, (_, round) => {
    for (let i = 0; i < 10; i++) put(`nodes/${i}`)
    put(`pods/${round}`)
    return remove(`pods/${round - 1}`)
  })
  expect(m.journal.blocks.length).toBeGreaterThan(200)
  expect(await check(revisions[5]!, 'nodes/', 'nodes0', true)).toBeLessThan(8)
  expect(await check(revisions[20]!, 'nodes/', 'nodes0', false)).toBeLessThan(10)
  // The first change of this key after those revisions lies in a block that a search has skipped.
  remove('nodes/3')
  expect(await check(revisions[5]!, 'nodes/', 'nodes0', false)).toBeLessThan(10)
})

test('lists and counts of the past are right, whichever blocks their searches skip', async () => {
  const key = fc.tuple(fc.constantFrom('a/', 'b/', 'b'), fc.nat(3)).map((parts) => parts.join(''))
  const span = fc.constantFrom(['a/', 'a0'], ['a/2', 'a0'], ['b/', 'b0'], ['a', 'c'])
  const step = fc.record({
    key,
    puts: fc.constantFrom(0, 1, 1, 12, 40),
    past: fc.nat(6),
    span,
    countOnly: fc.boolean(),
  })
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), async (steps) => {
    const { put, remove, check } = started(4 * 1024)
    const revisions = [put('a/0')]
    for (const {
      key: name,
      puts,
      past,
      span: [from, to],
      countOnly,
    } of steps) {
      for (let i = 1; i < puts; i++) put(name)
      revisions.push(puts === 0 ? remove(name) : put(name))
      await check(revisions[(past * 3) % revisions.length]!, from, to, countOnly)
    }
  })
  await fc.assert(property, { numRuns: rounds(25, 500) })
})
