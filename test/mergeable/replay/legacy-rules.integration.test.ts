// Log entries and directories of release 0.2.0, as test/vectors/record-legacy-merges.mjs has recorded them.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { counter, openWorkspace, record, set, text } from '@coppice/mergeable'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { DirectStore } from '../support/direct-store.ts'

type Log = readonly (readonly [operation: string, reply: string])[]
const recorded: {
  replays: { version: string; log: Log; hash: string }[]
  directory: { savedAtMs: number; log: Log; files: Record<string, string> }
} = JSON.parse(readFileSync(join(import.meta.dirname, '../../vectors/legacy-merges.json'), 'utf8'))

function replayed(version: string, log: Log) {
  const store = new DirectStore(version)
  const replies = log.map(([operation]) =>
    Buffer.from(store.driven.apply(Buffer.from(operation, 'base64'))).toString('utf8', 1),
  )
  return { store, replies }
}

afterEach(() => void vi.restoreAllMocks())

test.each(recorded.replays)(
  'the entries of $version replay with the same replies and the same state',
  ({ version, log, hash }) => {
    const { store, replies } = replayed(version, log)
    expect(replies).toEqual(log.map(([, reply]) => reply))
    expect(store.driven.machine.hash()).toBe(hash)
  },
)

test('the same entries follow the new rules under the new version', () => {
  const { log } = recorded.replays.at(-1)!
  const [before, after] = ['vkv/6', 'vkv/7'].map((version) => replayed(version, log).store)
  expect([before!.text('k0'), after!.text('k0')]).toEqual([
    '["bake","cool","mix","taste","pour"]',
    '["taste","pour","bake","cool","mix"]',
  ])
  expect([before!.text('k3'), after!.text('k3')]).toEqual(['"pay 12.99 👩‍👩‍👦"', '"pay 12.50 👩‍👩‍👧"'])
})

function releasedDirectory() {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-copies-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  for (const [name, content] of Object.entries(recorded.directory.files)) writeFileSync(join(dir, name), content)
  vi.spyOn(Date, 'now').mockReturnValue(recorded.directory.savedAtMs + 60_000)
  return dir
}

test.each(['vkv/6', 'vkv/7'])(
  'a released workspace opens with its unsent edits, and sends each once to %s',
  async (version) => {
    const { store } = replayed('vkv/6', recorded.directory.log)
    store.driven.machine.use(version)
    const workspace = await openWorkspace(store, { dir: releasedDirectory(), onConflict: () => expect.unreachable() })
    expect(workspace.unsent.toSorted()).toEqual(['in flight', 'never', 'till', 'trip'])
    expect((await workspace.sync()).map((outcome) => Object.keys(outcome))).toEqual(Array(4).fill(['key', 'merged']))
    expect(await Promise.all(['trip', 'never', 'till', 'in flight'].map((key) => store.view(key)))).toEqual([
      { cost: 7, notes: expect.stringMatching(/^line 0/) },
      ['offline'],
      11,
      expect.stringMatching(/^once\nline 0/),
    ])
    expect(workspace.unsent).toEqual([])
    await workspace.close()
  },
)

test('a released workspace opens with one more field, and notices another value at its version', async () => {
  const store = new DirectStore()
  await store.kv.merge([{ key: 'synced', type: 'counter', lca: { version: 0 }, incoming: { value: '9' } }])
  const workspace = await openWorkspace(store, { dir: releasedDirectory() })
  const trip = await workspace.open('trip', record({ tags: set(), notes: text(), cost: counter() }))
  expect(trip.view).toMatchObject({ tags: [], cost: 7 })
  const synced = await workspace.open('synced', counter())
  synced.edit((n) => n.add(1))
  expect([(await synced.sync()).restored?.theirs, synced.view]).toEqual([9, 2])
  await workspace.close()
})
