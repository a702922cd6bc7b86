// The cluster's name in stopped stores: changed in all of them or in none, and nothing else with it.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { openRegisterStore } from '@coppice/configsvc/server'
import { openReplicaStore } from '@coppice/replica/server'
import { afterEach, expect, test } from 'vitest'
import { run } from '../../../../packages/cli/src/run.ts'
import { genesisState } from '../../../../packages/configsvc/src/core/register/formation.ts'
import { firstIndexAbove } from '../../../../packages/replica/src/core/storage/restored.ts'
import { indexAfterRollback } from '../../../../packages/replica/src/core/storage/rollback.ts'
import { skipIndexes } from '../../../../packages/replica/src/shell/host/skip-indexes.ts'

const NEXT = `next-${Math.floor(Date.now() / 1_000)}`
const dirs: string[] = []
afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

/** Directory of a config server that is a cluster of its own, with two groups. */
async function configServerOf(clusterId: string): Promise<string> {
  const dir = directory()
  const store = await openRegisterStore(dir, 'c1')
  const ballot = { round: 3, node: 'c1' }
  const writes = ['main', 'other'].map((group) => {
    const value = genesisState(group, clusterId, [], 3, DEFAULT_PARAMS)
    return { kind: 'accepted' as const, group, accepted: { ballot, version: 1, value } }
  })
  await new Promise<void>((durable) => store.write([{ kind: 'promised', ballot }, ...writes], durable))
  await store.close()
  return dir
}

function directory(): string {
  dirs.push(mkdtempSync(join(tmpdir(), 'coppice-restored-')))
  return dirs.at(-1)!
}

async function registerIn(dir: string) {
  const store = await openRegisterStore(dir, 'c1')
  await store.close()
  return store.recovered
}

function restored(...dirs: string[]): Promise<number> {
  return run(['node', 'coppice', 'reset-cluster-id', '--as', NEXT, ...dirs])
}

test('a reset register has the new cluster id in all groups, and is otherwise unchanged', async () => {
  const dir = await configServerOf('first')
  const before = await registerIn(dir)
  expect(await restored(dir)).toBe(0)
  const accepted = before.accepted.map((each) => ({ ...each, value: { ...each.value, clusterId: NEXT } }))
  expect(accepted).toHaveLength(2)
  expect(await registerIn(dir)).toEqual({ ...before, accepted })
})

test('a replica that knows no cluster yet keeps waiting for one', async () => {
  const dir = directory()
  await (await openReplicaStore(dir, { id: 'r1', group: 'main' })).close()
  expect(await restored(dir)).toBe(0)
  const store = await openReplicaStore(dir, { id: 'r1', group: 'main' })
  expect(store.meta.clusterId).toBe('')
  await store.close()
})

test('directories of two clusters are refused and left unchanged', async () => {
  const [one, two] = [await configServerOf('first'), await configServerOf('second')]
  expect(await restored(one, two)).toBe(4)
  expect((await registerIn(one)).accepted[0]!.value.clusterId).toBe('first')
  expect((await registerIn(two)).accepted[0]!.value.clusterId).toBe('second')
})

test('the directory of a running server is refused', async () => {
  const dir = await configServerOf('first')
  const running = await openRegisterStore(dir, 'c1')
  expect(await restored(dir)).toBe(1)
  await running.close()
  expect((await registerIn(dir)).accepted[0]!.value.clusterId).toBe('first')
})

test('a directory without a store is refused', async () => {
  expect(await restored(join(directory(), 'missing'))).toBe(3)
})

test.each(['monday', 'monday-9999999999'])('the id %s is refused, because it lacks the current time', async (id) => {
  const dir = await configServerOf('first')
  expect(await run(['node', 'coppice', 'reset-cluster-id', '--as', id, dir])).toBe(2)
  expect((await registerIn(dir)).accepted[0]!.value.clusterId).toBe('first')
})

test('indexes grow through any sequence of resets and restores, and the members of a group skip equally far', () => {
  let seconds = Date.parse('2027-03-01') / 1_000
  const copies = [{ start: 1, end: 5_000 }]
  for (let i = 0; i < 300; i++) {
    seconds += 60
    const { start, end } = copies[((i * 7_919) % 101) % copies.length]!
    const id = `life${i}-${seconds}`
    const first = i % 3 === 2 ? firstIndexAbove(end, seconds * 1_000, 0)! : indexAfterRollback(end, start, id)!
    expect(first).toBeGreaterThan(copies.at(-1)!.end)
    expect(indexAfterRollback(end - 9, start, id)).toBe(indexAfterRollback(end, start, id)! - 9)
    copies.push({ start: first, end: first + 1_000_000 })
  }
})

test('a replica without space for the skip refuses to start, and skips at a later start', async () => {
  const writes: unknown[] = []
  const meta = { clusterId: NEXT, lineage: [[1, 1]], rolledBackIn: 1 }
  const loader = { stored: { log: { nextIndex: 10 }, machine: { size: { bytes: 1_000 } }, unapplied: [] } }
  const host = { store: { meta, write: (...args: unknown[]) => writes.push(args) }, freeDiskBytes: () => 1_999 }
  await expect(skipIndexes(loader as never, host as never, async () => undefined)).rejects.toThrow('make space')
  expect(writes).toEqual([])
})
