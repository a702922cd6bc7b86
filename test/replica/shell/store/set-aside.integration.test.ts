// The store remembers what was committed, and saves the entries that it drops (PROTOCOL M9, M10).
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readRecordHeader } from '@coppice/protocol'
import { nodeFiles } from '@coppice/runtime/server'
import { expect, test } from 'vitest'
import { setAside } from '../../../../packages/replica/src/shell/store/set-aside.ts'
import { crashed, freshDir, openStore, recordOf, reopen } from '../support/stores.ts'

const filesIn = (dir: string) => readdirSync(join(dir, 'set-aside')).sort()
const tailOf = (...indexes: number[]) =>
  indexes.map((index) => recordOf(index).bytes).map((record) => ({ record, header: readRecordHeader(record) }))

test('the commit index of the last write survives a crash and a truncation', async () => {
  const dir = freshDir()
  const t = await openStore(dir)
  for (const index of [1, 2, 3]) await t.write({ ...recordOf(index), commitIndex: index })
  expect((await openStore(crashed(dir))).store.commitIndex).toBe(3)
  await t.write({ kind: 'cutSuffix', from: 3 })
  expect((await reopen(t, dir)).store.commitIndex).toBe(3)
  expect(existsSync(join(dir, 'set-aside'))).toBe(false)
})

test('a truncation first saves the records that the group lacks', async () => {
  const dir = freshDir()
  const t = await openStore(dir)
  const records = [1, 2, 3, 4].map((index) => recordOf(index))
  void t.write(...records)
  await t.write({ kind: 'cutSuffix', from: 2, setAsideFrom: 3 })
  const saved = readFileSync(join(dir, 'set-aside', '1-epoch-1-index-3.records'))
  expect(saved).toEqual(Buffer.concat(records.slice(2).map(({ bytes }) => bytes)))
  expect((await (await reopen(t, dir)).recovered()).records).toHaveLength(1)
})

test('records that cannot be saved are not truncated', async () => {
  const dir = freshDir()
  const t = await openStore(dir)
  await t.write(recordOf(1), recordOf(2))
  writeFileSync(join(dir, 'set-aside'), '')
  void t.write({ kind: 'cutSuffix', from: 2, setAsideFrom: 2 })
  await expect(t.store.drained()).rejects.toThrow('could not be set aside')
  expect((await (await reopen(t, dir)).recovered()).records).toHaveLength(2)
})

test('the oldest tails are deleted to stay within the bounds, and other files are left alone', async () => {
  const dir = freshDir()
  const bounds = { files: 2, bytes: 3 * recordOf(1).bytes.length }
  for (let index = 1; index <= 11; index++) await setAside(nodeFiles, dir, tailOf(index), bounds)
  expect(filesIn(dir)).toEqual(['10-epoch-1-index-10.records', '11-epoch-1-index-11.records'])
  writeFileSync(join(dir, 'set-aside', 'notes.txt'), 'kept')
  await setAside(nodeFiles, dir, tailOf(20, 21, 22, 23), bounds)
  expect(filesIn(dir)).toEqual(['12-epoch-1-index-20.records', 'notes.txt'])
  expect(readFileSync(join(dir, 'set-aside', filesIn(dir)[0]!))).toHaveLength(bounds.bytes)
})
