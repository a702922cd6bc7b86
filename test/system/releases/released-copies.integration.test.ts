// Directories that the code of a release writes, opened by the present code. The previous release also opens the present code's.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as present from '@coppice/mergeable'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'
import { DirectStore } from '../../mergeable/support/direct-store.ts'

/** The first release has no mergeable values. */
const WRITERS = RELEASES.slice(1)
const PREVIOUS = RELEASES.at(-1)!
/** A version, or `present`. */
type Release = string
const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-copies-'))
const libraries = { present } as Record<Release, typeof present>

beforeAll(async () => {
  for (const release of WRITERS) {
    const entry = join(unpackPackages(join(scratch, release), release), '@coppice/mergeable/dist/index.js')
    const library = await import(pathToFileURL(entry).href)
    // This is the name of `openWorkspace` in 0.2.0.
    libraries[release] = { openWorkspace: library.copies, ...library }
  }
}, 120_000)
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

const typesOf = ({ counter, latest, listOf, map, record, text }: typeof present) => ({
  stock: map(counter()),
  items: listOf(record({ name: latest(), amount: counter(), note: text() })),
})
type Types = ReturnType<typeof typesOf>
type CopyOf<T> = present.Copy<present.ViewOf<T>, present.DraftOf<T>>

/** Runs the processes of an application whose version 2 turns a map into a `listOf`. */
function application() {
  const store = new DirectStore()
  const root = mkdtempSync(join(scratch, 'devices-'))
  async function run<T>(
    release: Release,
    device: string,
    work: (workspace: present.Workspace, types: Types) => Promise<T>,
  ) {
    const workspace = await libraries[release]!.openWorkspace(store, { dir: join(root, device) })
    return work(workspace, typesOf(libraries[release]!)).finally(() => workspace.close())
  }
  const migrate = (old: Record<string, number>, items: present.DraftOf<Types['items']>) => {
    for (const [name, amount] of Object.entries(old))
      items.insert((item) => (item.name.set(name), item.amount.add(amount)))
  }
  return {
    v1: <T>(release: Release, device: string, work: (copy: CopyOf<Types['stock']>) => T) =>
      run(release, device, async (workspace, { stock }) => work(await workspace.open('key', stock))),
    v2: <T>(release: Release, device: string, work: (copy: CopyOf<Types['items']>) => T) =>
      run(release, device, async (workspace, { items }) =>
        work(await workspace.open('key', items, { typeVersion: 2, migrate })),
      ),
  }
}

/** Ben has unsent edits of the milk and the tea, and Ada has migrated the store and changed the milk. */
async function withUnsentEdits(bens: Release, adas: Release) {
  const { v1, v2 } = application()
  await v1(
    'present',
    'ada',
    (copy) => (copy.edit((stock) => ['milk', 'tea'].map((name) => stock.at(name).add(1))), copy.sync()),
  )
  await v1(bens, 'ben', async (copy) => {
    await copy.sync()
    copy.edit((stock) => (stock.at('milk').add(2), stock.delete('tea')))
  })
  await v1('present', 'ada', (copy) => (copy.edit((stock) => stock.at('milk').add(10)), copy.sync()))
  await v2(adas, 'ada', (copy) => (copy.edit((items) => items.at(items.ids[0]!).note.set('oat')), copy.sync()))
  return { v1, v2 }
}

const MERGED = { merged: [{ name: 'milk', amount: 13, note: 'oat' }] }

test.each<readonly [Release, Release]>([
  ...WRITERS.map((release) => [release, 'present'] as const),
  ['0.2.0', '0.3.0'],
  ...WRITERS.slice(1).map((release) => ['present', release] as const),
])('unsent edits that %s has saved open, and merge with a store that %s has migrated', async (bens, adas) => {
  const { v1, v2 } = await withUnsentEdits(bens, adas)
  expect(await v1('present', 'ben', (copy) => [copy.view, copy.isEdited])).toEqual([{ milk: 3 }, true])
  expect(await v2('present', 'ben', (copy) => copy.sync())).toEqual(MERGED)
})

test.each(['0.3.0', 'present'] as const)(
  'unsent edits that 0.3.0 has already migrated merge with a store that %s has migrated',
  async (adas) => {
    const { v2 } = await withUnsentEdits('0.3.0', adas)
    await v2('0.3.0', 'ben', () => undefined)
    expect(await v2('present', 'ben', (copy) => copy.sync())).toEqual(MERGED)
  },
)

test('the previous release opens and syncs a copy that the present code has migrated', async () => {
  const { v2 } = await withUnsentEdits('present', 'present')
  await v2('present', 'ben', () => undefined)
  expect(await v2(PREVIOUS, 'ben', (copy) => copy.sync())).toEqual(MERGED)
})
