// Copies in files: they outlive the process, a damaged one is refused by name, and one process has
// them.
import { createHash } from 'node:crypto'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { counter, openWorkspace, set } from '@coppice/mergeable'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { directoryStorage } from '../../../packages/mergeable/src/shell/directory-storage.ts'
import { FakeStore } from '../support/fake-store.ts'

let dir: string
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), 'coppice-copies-'))))
afterEach(() => rmSync(dir, { recursive: true, force: true }))

const fileOf = (part: string): string =>
  join(
    dir,
    readdirSync(dir).find((name) => name.startsWith(part))!,
  )

const both = (text: string | undefined) => new Map([...'ab'].map((name) => [name, text]))

async function readBoth(from: string) {
  const storage = await directoryStorage(from)
  return Promise.all([storage.read('a'), storage.read('b')]).finally(() => storage.close())
}

test('reopened copies have their edits', async () => {
  const store = new FakeStore()
  const before = await openWorkspace(store, { dir })
  const [n, tags] = [await before.open('trips/42', counter()), await before.open('__proto__', set())]
  n.edit((value) => value.add(3))
  tags.edit((value) => value.add('ü'))
  await before.close()
  const after = await openWorkspace(store, { dir })
  expect((await after.open('trips/42', counter())).view).toBe(3)
  expect((await after.open('__proto__', set())).view).toEqual(['ü'])
  await after.close()
})

test('a workspace that is in use refuses others', async () => {
  const store = new FakeStore()
  const first = await openWorkspace(store, { dir })
  await expect(openWorkspace(store, { dir })).rejects.toMatchObject({
    code: 'IN_USE',
    message: expect.stringContaining(String(process.pid)),
  })
  await first.close()
  await (await openWorkspace(store, { dir })).close()
})

test.each([
  ['cut off', (file: string) => truncateSync(file, 90)],
  ['empty', (file: string) => truncateSync(file, 0)],
  ['changed', (file: string) => writeFileSync(file, readFileSync(file, 'utf8').replace('["3"]', '["4"]'))],
])('a file that is %s is refused by name, and nothing is sent', async (_, damage) => {
  const store = new FakeStore()
  const before = await openWorkspace(store, { dir })
  const copy = await before.open('trips/42', counter())
  copy.edit((value) => value.add(3))
  await before.close()
  const file = fileOf('copy_trips_42')
  damage(file)
  const after = await openWorkspace(store, { dir })
  await expect(after.open('trips/42', counter())).rejects.toMatchObject({
    code: 'DAMAGED',
    message: expect.stringContaining(file),
  })
  expect(await after.sync()).toEqual([{ key: 'trips/42', unreadable: expect.stringContaining(file) }])
  expect(store.requests).toEqual([])
  await after.close()
})

/** Two copies whose merge was not answered, and nobody has them open. */
async function unanswered(store: FakeStore) {
  const workspace = await openWorkspace(store, { dir })
  const [a, b] = [await workspace.open('a', counter()), await workspace.open('b', counter())]
  for (const copy of [a, b]) copy.edit((value) => value.add(3))
  store.fault = () => 'answerLost'
  await expect(workspace.sync()).rejects.toThrow()
  store.fault = () => undefined
  await workspace.close()
}

test('other copies work when a corrupt copy is moved away during its merge', async () => {
  const store = new FakeStore()
  await unanswered(store)
  const file = fileOf('copy_a')
  truncateSync(file, 90)
  const workspace = await openWorkspace(store, { dir })
  const b = await workspace.open('b', counter())
  await expect(b.sync()).rejects.toMatchObject({ code: 'DAMAGED', message: expect.stringContaining(file) })
  rmSync(file)
  expect(await b.sync()).toEqual({ merged: 3 })
  const a = await workspace.open('a', counter())
  a.edit((value) => value.add(1))
  expect(await workspace.sync([a, b])).toEqual([{ merged: 4 }, { merged: 3 }])
  await workspace.close()
})

test('the application settles a merge that was in flight when a damaged workspace file was moved away', async () => {
  const store = new FakeStore()
  await unanswered(store)
  truncateSync(fileOf('shelf'), 90)
  await expect(openWorkspace(store, { dir })).rejects.toMatchObject({ code: 'DAMAGED' })
  rmSync(fileOf('shelf'))
  const workspace = await openWorkspace(store, { dir })
  const a = await workspace.open('a', counter())
  expect(await a.sync()).toEqual({ unknown: true })
  await a.settle('merged')
  expect(await workspace.sync()).toEqual([{ merged: 3 }])
  await workspace.close()
})

test('the next process completes a close that ended between two files', async () => {
  const first = await directoryStorage(dir)
  await first.write(both('old'))
  await first.close()
  const storage = await directoryStorage(dir)
  await storage.write(both('new'))
  // A directory where the second file should be ends it there.
  const second = fileOf('b-')
  rmSync(second)
  mkdirSync(join(second, 'x'), { recursive: true })
  await expect(storage.close()).rejects.toMatchObject({ code: 'STORAGE' })
  rmSync(second, { recursive: true })
  expect(await readBoth(dir)).toEqual(['new', 'new'])
})

/** Makes three saves, and returns the log that a crash would leave, with its length after each save. */
async function crashedLog() {
  const storage = await directoryStorage(dir)
  const ends = []
  for (const text of ['ü1', 'two\nlines', undefined]) {
    await storage.write(both(text))
    ends.push(statSync(fileOf('journal')).size)
  }
  const [path, bytes] = [fileOf('journal'), readFileSync(fileOf('journal'))]
  await storage.close()
  return { path, bytes, ends }
}

test('after a crash in the middle of the log, each acknowledged save exists, and no save exists in part', async () => {
  const { path, bytes, ends } = await crashedLog()
  for (let length = 0; length <= bytes.length; length += length % 7 === 0 ? 1 : 3) {
    for (const name of readdirSync(dir).filter((each) => each.endsWith('.json'))) rmSync(join(dir, name))
    writeFileSync(path, bytes.subarray(0, length))
    // A line is whole without its line end.
    const text = [undefined, 'ü1', 'two\nlines', undefined][ends.filter((end) => end - 1 <= length).length]
    expect(await readBoth(dir), `${length} bytes`).toEqual([text, text])
  }
})

test('a log with a damaged save before an intact one is refused by name', async () => {
  const { path, bytes } = await crashedLog()
  writeFileSync(path, String(bytes).replace('lines', 'lives'))
  await expect(directoryStorage(dir)).rejects.toMatchObject({ code: 'DAMAGED', message: expect.stringContaining(path) })
})

test('a write that 0.10.0 had begun before it crashed is completed', async () => {
  const { path } = await crashedLog()
  const batch = JSON.stringify([...both('begun')])
  const hashOf = (text: string) => createHash('sha256').update(text).digest('hex')
  writeFileSync(path, `coppice-copies-1 ${hashOf('journal')} ${hashOf(batch)}\n${batch}`)
  expect(await readBoth(dir)).toEqual(['begun', 'begun'])
})

test('a save of several records flushes once, and the log does not grow without bound', async () => {
  const storage = await directoryStorage(dir)
  await storage.write(both('first'))
  const handle = await open(fileOf('journal'))
  const flushes = (['sync', 'datasync'] as const).map((name) => vi.spyOn(Object.getPrototypeOf(handle), name))
  onTestFinished(() => void vi.restoreAllMocks())
  await handle.close()
  await storage.write(both('second'))
  expect(flushes.flatMap(({ mock }) => mock.calls)).toHaveLength(1)
  for (let i = 0; i < 6; i++) await storage.write(both(`${i}`.repeat(2 ** 20)))
  expect(statSync(fileOf('journal')).size).toBeLessThan(7 * 2 ** 20)
  expect((await storage.read('a'))![0]).toBe('5')
  await storage.close()
})

test('an edit and its sync flush once before the request is sent, and once after its answer', async () => {
  await using workspace = await openWorkspace(new FakeStore(), { dir })
  const copy = await workspace.open('n', counter())
  copy.edit((n) => n.add(1))
  await copy.saved()
  const handle = await open(fileOf('journal'))
  const flushes = (['sync', 'datasync'] as const).map((name) => vi.spyOn(Object.getPrototypeOf(handle), name))
  onTestFinished(() => void vi.restoreAllMocks())
  await handle.close()
  copy.edit((n) => n.add(1))
  expect(await copy.sync()).toEqual({ merged: 2 })
  await copy.saved()
  expect(flushes.flatMap(({ mock }) => mock.calls)).toHaveLength(2)
})

test('a workspace without a directory is refused', async () => {
  await expect(openWorkspace(new FakeStore(), {} as { dir: string })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
  writeFileSync(join(dir, 'file'), '')
  await expect(openWorkspace(new FakeStore(), { dir: join(dir, 'file') })).rejects.toMatchObject({ code: 'STORAGE' })
})
