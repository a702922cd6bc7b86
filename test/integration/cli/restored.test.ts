// The cluster's name in stopped stores: changed in all of them or in none, and nothing else with it.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { openRegisterStore } from '@coppice/configsvc/server'
import { openReplicaStore } from '@coppice/replica/server'
import { afterEach, expect, test } from 'vitest'
import { run } from '../../../packages/cli/src/run.js'
import { genesisState } from '../../../packages/configsvc/src/core/register/formation.js'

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
  return run(['node', 'coppice', 'reset-cluster-id', '--as', 'next', ...dirs])
}

test('a reset register has the new cluster id in all groups, and is otherwise unchanged', async () => {
  const dir = await configServerOf('first')
  const before = await registerIn(dir)
  expect(await restored(dir)).toBe(0)
  const accepted = before.accepted.map((each) => ({ ...each, value: { ...each.value, clusterId: 'next' } }))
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
