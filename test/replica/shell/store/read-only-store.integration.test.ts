// A stopped store is read without any write, as a dry run of `coppice recover` needs it.
import { appendFileSync, lstatSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readBackup, readStoppedStore } from '@coppice/replica/server'
import { expect, test } from 'vitest'
import { chunkOf, crashed, freshDir, headerOf, openStore, recordOf } from '../support/stores.ts'

/** Any write, and any change of a name or a mode, changes one of these times. */
const timesIn = (dir: string) =>
  ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })].map((name) => [
    name,
    lstatSync(join(dir, name), { bigint: true }).ctimeNs,
  ])

test('reading a crashed store changes no file, although a start would clean it up', async () => {
  const original = freshDir()
  const t = await openStore(original)
  for (let index = 1; index <= 5; index++) await t.write(recordOf(index, 1, 100))
  const chunk = Uint8Array.of(0, 1, 2)
  await t.write(chunkOf('s', 0, chunk))
  await t.write({ kind: 'snapshotCommit', header: headerOf('s', 6, [chunk]) })
  await t.write(chunkOf('unfinished', 0, chunk))
  const dir = crashed(original)
  mkdirSync(join(dir, 'values'), { recursive: true })
  for (const name of ['values/compaction.tmp', 'log/1.idle', 'replica.lmdb.copy']) writeFileSync(join(dir, name), 'x')
  appendFileSync(join(dir, 'log/00000099.log'), new Uint8Array(4_096))
  const before = timesIn(dir)

  const stopped = (await readStoppedStore(dir))!
  expect(stopped).toMatchObject({ end: 6, hasState: true })
  expect(await stopped.findLoss()).toBeUndefined()
  expect(await readBackup(stopped.backup())).toMatchObject({ index: 6, snapshot: { chunks: 1 } })
  expect(timesIn(dir)).toEqual(before)
})

test('the store of a running replica is not read', async () => {
  const dir = freshDir()
  await openStore(dir)
  await expect(readStoppedStore(dir)).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
})
