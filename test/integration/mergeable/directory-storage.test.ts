// Copies in files: they outlive the process, a damaged one is refused by name, and one process has
// them.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { counter, openWorkspace, set } from '@coppice/mergeable'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { directoryStorage } from '../../../packages/mergeable/src/shell/directory-storage.js'
import { FakeStore } from '../../unit/mergeable/fake-store.js'

let dir: string
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), 'coppice-copies-'))))
afterEach(() => rmSync(dir, { recursive: true, force: true }))

const fileOf = (part: string): string =>
  join(
    dir,
    readdirSync(dir).find((name) => name.startsWith(part))!,
  )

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

test('the next process completes a write that ended between two files', async () => {
  const storage = await directoryStorage(dir)
  await storage.write(new Map([['a', 'old']]))
  await storage.write(new Map([['b', 'old']]))
  // A directory where the second file should be ends it there.
  const second = fileOf('b-')
  rmSync(second)
  mkdirSync(join(second, 'x'), { recursive: true })
  await expect(storage.write(new Map([...'ab'].map((name) => [name, 'new'])))).rejects.toThrow()
  await storage.close()
  rmSync(second, { recursive: true })

  const next = await directoryStorage(dir)
  expect([await next.read('a'), await next.read('b')]).toEqual(['new', 'new'])
  await next.close()
})

test('a workspace without a directory is refused', async () => {
  await expect(openWorkspace(new FakeStore(), {} as { dir: string })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
  writeFileSync(join(dir, 'file'), '')
  await expect(openWorkspace(new FakeStore(), { dir: join(dir, 'file') })).rejects.toMatchObject({ code: 'STORAGE' })
})
