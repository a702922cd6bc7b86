// The index of a compacted value file, on which all of its values depend (V6).
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeFiles } from '@coppice/runtime/server'
import { expect, onTestFinished, test } from 'vitest'
import { encodeIndex, nameOf, ValueFile } from '../../../../packages/replica/src/shell/values/value-file.ts'

const RUNS = [
  { address: 100, length: 40 },
  { address: 500, length: 60 },
]
const INDEX = encodeIndex(RUNS)
const CONTENT = Buffer.concat([INDEX, Buffer.alloc(100, 'value')])

async function compactedFile() {
  const dir = await mkdtemp(join(tmpdir(), 'coppice-index-'))
  const path = join(dir, 'file')
  await writeFile(path, CONTENT)
  const handle = await nodeFiles.open(path, 'write')
  onTestFinished(() => handle.close().then(() => rm(dir, { recursive: true })))
  return { path, handle, opened: () => new ValueFile(nameOf(0, 1_000), handle, CONTENT.length) }
}

test('no single flipped bit of an index costs a value', async () => {
  const { handle, opened } = await compactedFile()
  for (let bit = 0; bit < 8 * INDEX.length; bit++) {
    await handle.write([INDEX.with(bit >> 3, INDEX[bit >> 3]! ^ (1 << (bit & 7)))], 0)
    const file = opened()
    await file.loadIndex()
    expect(
      RUNS.map((run) => file.offsetOf(run)),
      `bit ${bit}`,
    ).toEqual([INDEX.length, INDEX.length + 40])
  }
})

test('an index that is destroyed while its file is open is written again', async () => {
  const { path, handle, opened } = await compactedFile()
  const file = opened()
  await file.loadIndex()
  expect(await file.restoreIndex()).toBe(false)
  await handle.write([Buffer.from('destroyed')], 10)
  expect(await opened().loadIndex()).toBe(false)
  expect(await file.restoreIndex()).toBe(true)
  expect(await readFile(path)).toEqual(CONTENT)
})

test('an append does not hide that its file was truncated', async () => {
  const { handle, opened } = await compactedFile()
  const file = opened()
  await file.append([CONTENT])
  expect(file.wasCut).toBe(false)
  await handle.truncate(50)
  await file.append([CONTENT])
  expect(file.wasCut).toBe(true)
})
