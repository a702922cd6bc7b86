// Several groups on the servers of one cluster: each keeps its promises while a server is killed that is a
// member of all of them, and they come back with their processes.
import { connectAdmin } from '@coppice/clerk'
import { connect, type Db } from '@coppice/vkv'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

const FURTHER = ['bills', 'orders', 'seats'] as const
const GROUPS = ['main', ...FURTHER] as const
let cluster: Cluster
const dbs: Db[] = []

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
})
afterAll(async () => {
  await Promise.all(dbs.map((db) => db.close()))
  await cluster?.stop()
})

const command = (...args: string[]) => runCommand([...args, '--config', cluster.addresses.join(',')])

/** Waits until the group has these members. */
async function untilMembers(group: string, ids: readonly string[]): Promise<void> {
  const admin = connectAdmin(cluster.addresses, { group, timeout: '30s' })
  try {
    await until(`${group} of ${ids.join(', ')}`, async () => {
      const { members } = (await admin.getGroup()).state
      return members.toSorted().join() === ids.join()
    })
  } finally {
    admin.close()
  }
}

test('groups are created online and listed', async () => {
  for (const group of FURTHER) {
    const { code, out } = await command('group', 'create', group, '-o', 'json')
    // An abandoned attempt uses up an epoch number, so the first epoch need not be 1.
    expect([code, JSON.parse(out)]).toEqual([0, { group, epoch: expect.any(Number), members: ['r1', 'r2', 'r3'] }])
  }
  const servingByGroup = async () => {
    const { out } = await command('group', 'ls', '-o', 'json')
    return (JSON.parse(out) as { group: string; serving: number }[]).map(({ group, serving }) => [group, serving])
  }
  await expect.poll(servingByGroup, { timeout: 60_000 }).toEqual(GROUPS.toSorted().map((group) => [group, 3]))
  expect(await command('group', 'create', 'orders')).toMatchObject({
    code: 4,
    err: expect.stringContaining('group orders already exists'),
  })
})

test('every group continues and regains its members when a member of all groups is killed', async () => {
  const loads: Load[] = []
  for (const group of GROUPS) {
    const db = await connect(cluster.addresses, { group, timeout: '60s' })
    dbs.push(db)
    loads.push(new Load(db, group, 3, [db]))
  }
  await Promise.all(loads.map((load) => load.moreWrites(50)))
  const victim = await cluster.primary()
  const rest = ['r1', 'r2', 'r3'].filter((id) => id !== victim.id)
  await victim.kill()
  await Promise.all(GROUPS.map((group) => untilMembers(group, rest)))
  await Promise.all(loads.map((load) => load.moreWrites(50)))
  await victim.start()
  await Promise.all(GROUPS.map((group) => untilMembers(group, ['r1', 'r2', 'r3'])))
  await Promise.all(loads.map((load) => load.finish()))
})

test('the keys of one group are not visible in another', async () => {
  await Promise.all(dbs.map((db, i) => db.kv.put('whose', GROUPS[i]!)))
  expect(await Promise.all(dbs.map((db) => db.kv.get('whose')))).toEqual(GROUPS)
})

test('a removed group is gone, its data is moved aside, and its name stays reserved', async () => {
  expect(await command('group', 'rm', 'seats')).toMatchObject({ code: 2, err: expect.stringContaining('--yes') })
  const { out } = await command('group', 'rm', 'seats', '--yes', '-o', 'json')
  const { data } = JSON.parse(out) as { data: { id: string; data: string }[] }
  expect(data.map(({ id }) => id).toSorted()).toEqual(['r1', 'r2', 'r3'])
  for (const each of data) expect(existsSync(join(each.data, 'replica.lmdb'))).toBe(true)
  // Clients that knew it hear so at once.
  const { kv } = dbs[GROUPS.indexOf('seats')]!
  await expect(kv.get('whose')).rejects.toMatchObject({ code: 'NOT_FOUND', message: 'group seats was removed' })
  expect(await command('group', 'create', 'seats')).toMatchObject({
    code: 4,
    err: expect.stringContaining(
      'the name seats belonged to a group that was removed, and cannot be reused; choose another name',
    ),
  })
  const other = await command('group', 'create', 'seats2', '--members', '2', '-o', 'json')
  // Those two that registered first.
  const some = expect.stringMatching(/^r[123]$/)
  expect(JSON.parse(other.out)).toMatchObject({ group: 'seats2', members: [some, some] })
  expect(await command('group', 'rm', 'nix', '--yes')).toMatchObject({
    code: 3,
    err: expect.stringContaining('there is no group nix; the groups are bills, main, orders, seats2'),
  })
})

test('a server that was down when a group was removed moves its data aside when it returns', async () => {
  const r3 = cluster.replicas.find(({ id }) => id === 'r3')!
  await r3.kill()
  expect(await command('group', 'rm', 'bills', '--yes')).toMatchObject({ code: 0 })
  await r3.start()
  await until('bills put aside at r3', () => !existsSync(join(r3.dataDir, 'groups', 'bills')))
  expect(readdirSync(join(r3.dataDir, 'removed-groups')).filter((name) => name.startsWith('bills-'))).toHaveLength(1)
})
