// `coppice configsvc replace`, until none of the first config servers is left, while clients write
// and read; then everything that knows only the first ones finds its way.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { rounds, until, within } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

let cluster: Cluster
let first: string[]

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 4 })
  first = cluster.addresses
})
afterAll(() => cluster?.stop())

function configsvc(...args: string[]): Promise<Ran> {
  return runCommand(['configsvc', ...args, '--config', first.join(','), '-o', 'json'])
}

async function replace(old: Host, next: Host): Promise<string[]> {
  const { code, out, err } = await configsvc('replace', old.id, '--with', `${next.id}=${next.address}`)
  expect({ code, err }).toEqual({ code: 0, err: '' })
  return (JSON.parse(out) as { configServers: { id: string }[] }).configServers.map(({ id }) => id)
}

/** What `coppice status` says of one config server. */
async function noteOf(server: Host): Promise<string> {
  return (await cluster.admin.status(server.address, 'config')).note
}

test('an invalid change of the config servers is refused with its reason', async () => {
  const spare = `c9=127.0.0.1:1`
  expect(await configsvc('replace', 'c7', '--with', spare)).toMatchObject({
    code: 3,
    err: expect.stringContaining('there is no config server c7; the config servers are c1, c2, c3'),
  })
  expect(await configsvc('replace', 'c1', '--with', `c1=${first[0]}`)).toMatchObject({ code: 2 })
  expect(await configsvc('add', 'c9')).toMatchObject({ code: 2, err: expect.stringContaining('is not ID=HOST:PORT') })
  expect(await configsvc('add', `c2=127.0.0.1:1`)).toMatchObject({
    code: 4,
    err: expect.stringContaining('c2 is already a config server'),
  })
  const replica = await cluster.primary()
  expect(await configsvc('add', `${replica.id}=127.0.0.1:1`)).toMatchObject({
    code: 4,
    err: expect.stringContaining(`the id ${replica.id} is already used by a replica`),
  })
  // Whichever command arrives first waits for its server, and the other is refused meanwhile.
  const both = await Promise.all([configsvc('add', spare), configsvc('add', 'c8=127.0.0.1:2')])
  expect(both.map(({ code }) => code)).toEqual([4, 4])
  expect(both.map(({ err }) => err)).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/c9 does not answer at 127.0.0.1:1|c8 does not answer at 127.0.0.1:2/),
      expect.stringContaining('another change of the config servers'),
    ]),
  )
  expect((await cluster.view()).state.configServers.map(({ id }) => id)).toEqual(['c1', 'c2', 'c3'])
})

test('another config server takes over when the leader gets SIGTERM', async () => {
  for (let i = 0; i < rounds(2, 10); i++) {
    const leader = await cluster.leader()
    const elected = leaderAfter(leader)
    const ended = leader.stop()
    await elected
    expect((await ended).code).toBe(0)
    await leader.start()
  }
})

/** Resolves when a server other than `old` logs that it was elected. */
async function leaderAfter(old: Host): Promise<void> {
  const elected = new Promise<void>((resolve) => {
    for (const server of cluster.configServers) {
      if (server === old) continue
      server.onEvent = ({ event }) => {
        if (event === 'leaderElected') resolve()
      }
    }
  })
  await within('another config leader', elected)
  for (const server of cluster.configServers) server.onEvent = undefined
}

test('no call fails while all config servers are replaced one by one', async () => {
  const db = await cluster.connect()
  const load = new Load(db, 'configsvc', 32, [await cluster.connect()])
  await load.moreWrites()

  // One that follows, killed in the middle of the change: between its replacement's coming and its
  // going.
  const c4 = await cluster.joinConfigServer('c4', first)
  expect(await noteOf(c4)).toContain('c4 has no vote until it is added')
  const leading = await cluster.leader()
  const follower = cluster.configServers.find((server) => server !== leading)!
  const remaining = cluster.configServers.filter((server) => server !== follower && server !== c4)
  // A stall may move the lead, so any server may report the change.
  for (const server of cluster.configServers) {
    server.onEvent = ({ event }) => {
      if (event === 'configServersChanged') void follower.kill()
    }
  }
  expect(await replace(follower, c4)).toEqual([...remaining.map(({ id }) => id), 'c4'].sort())
  expect(await within('end of the follower', follower.ending)).toMatchObject({ signal: 'SIGKILL' })
  await load.moreWrites()

  // The leader itself.
  const c5 = await cluster.joinConfigServer('c5', first)
  const leader = await until('one of the first config servers as the leader', async () => {
    const found = await cluster.leader()
    if (found !== c4) return found
    // A leader that is stopped hands the lead over.
    await c4.stop()
    await c4.start()
    return undefined
  })
  const other = remaining.find((server) => server !== leader)!
  const elected = leaderAfter(leader)
  expect(await replace(leader, c5)).toEqual([other.id, 'c4', 'c5'].sort())
  await elected
  await until('the old leader to say that it was removed', async () =>
    (await noteOf(leader)).includes('can be stopped'),
  )
  expect(await cluster.leader()).not.toBe(leader)
  await leader.stop()
  await load.moreWrites()

  // The last of the first ones; it is left running for now.
  const c6 = await cluster.joinConfigServer('c6', first)
  expect(await replace(other, c6)).toEqual(['c4', 'c5', 'c6'])
  await until('the last one to say that it was removed', async () => (await noteOf(other)).includes('can be stopped'))
  await load.moreWrites()

  // A replica that is new, and knows the first addresses alone, of which one is still there.
  const r5 = await cluster.addReplica('r5', first.join(','))
  await r5.start()
  await until('r5 to register', async () => (await cluster.view()).state.servers.some(({ id }) => id === 'r5'))
  await other.stop()

  // Replicas that know the first ones alone are restarted, when none of those is left; each finds
  // the others in its store.
  const { members } = (await cluster.view()).state
  for (const id of members) {
    await cluster.byId(id).kill()
    await cluster.byId(id).start()
    await cluster.whole()
    await load.moreWrites()
  }
  // New config servers restarted with --join and addresses that are gone.
  for (const server of [c4, c5, c6]) {
    await server.kill()
    await server.start()
  }
  await cluster.leader()
  await load.moreWrites()
  // The clerks asked nobody all the time and know the first addresses: a failover makes them look.
  await (await cluster.primary()).kill()
  await cluster.whole()
  await load.moreWrites()
  await load.finish()
})
