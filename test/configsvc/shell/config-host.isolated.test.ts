// The config server as a process would run it: real sockets on loopback, lmdb in a temporary
// directory.
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { ClientToConfig, ConfigToClient } from '@coppice/protocol'
import { hostConfigServer, openRegisterStore } from '@coppice/configsvc/server'
import type { RunningConfigServer } from '@coppice/configsvc/server'
import { attachMonitor } from '@coppice/monitoring'
import { wsDialer } from '@coppice/runtime'
import { createLogger, wsTransport } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { afterEach, describe, expect, it } from 'vitest'
import { freeAddress, until } from '../../kit/index.mjs'
import { startConfigWire, stopAllWires } from '../../runtime/support/wire-kit.ts'

const dirs: string[] = []
const servers: RunningConfigServer[] = []

afterEach(async () => {
  await Promise.all(servers.splice(0).map((s) => s.stop()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function directory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-configsvc-'))
  dirs.push(dir)
  return dir
}

const dialer = wsDialer<ClientToConfig, ConfigToClient>({
  role: 'client',
  linkKind: 'client-config',
  clusterId: () => '',
  group: 'main',
})

async function ask(address: string, message: ClientToConfig): Promise<ConfigToClient> {
  const link = dialer.dial(address)
  try {
    return await new Promise((resolve, reject) => {
      link.onMessage = resolve
      link.onClose = (reason) => reject(new Error(reason))
      link.send(message)
    })
  } finally {
    link.onClose = undefined
    link.close()
  }
}

function untilLeader(addresses: readonly string[]): Promise<string> {
  return until('config leader', async () => {
    for (const address of addresses) {
      const answer = await ask(address, { kind: 'getConfig', requestId: 1, group: 'main' }).catch(() => undefined)
      if (answer?.kind === 'config' && answer.configuration !== null && answer.leader !== '') return answer.leader
    }
    return undefined
  })
}

const logger = createLogger({ id: 'test', role: 'config', level: 'silent' })

describe('startConfigServer', () => {
  it('three config servers form a cluster only once', async () => {
    const peers = await Promise.all(['c1', 'c2', 'c3'].map(async (id) => ({ id, address: await freeAddress() })))
    const data = peers.map(() => directory())
    const start = async (i: number): Promise<void> => {
      const { id, address } = peers[i]!
      servers.push(await startConfigServer({ dataDir: data[i]!, id, listen: address, peers, logger }))
    }
    await Promise.all([0, 1, 2].map(start))
    const addresses = peers.map((p) => p.address)
    const leader = await untilLeader(addresses)
    expect(['c1', 'c2', 'c3']).toContain(leader)
    const first = await ask(addresses[peers.findIndex((p) => p.id === leader)]!, {
      kind: 'getGroup',
      requestId: 2,
      group: 'main',
    })
    if (first.kind !== 'groupAnswer' || first.state === null) throw new Error('no state')
    expect(first.state).toMatchObject({ epoch: 0, members: [], wanted: 3 })
    expect(first.state.configServers.map((s) => s.address)).toEqual(addresses)
    await Promise.all(servers.splice(0).map((s) => s.stop()))
    await Promise.all([0, 1].map(start))
    await untilLeader(addresses.slice(0, 1))
    const again = await ask(addresses[0]!, { kind: 'getConfig', requestId: 3, group: 'main' })
    expect(again.kind === 'config' && again.configuration?.clusterId).toBe(first.state.clusterId)
  })

  // A leader that has just lost its other voter needs this one before it tries again to reach it.
  it('a config server connects to the others before it has anything to send', async () => {
    const other = await startConfigWire('c2')
    const peers = [
      { id: 'c1', address: await freeAddress() },
      { id: 'c2', address: other.address },
      { id: 'c3', address: await freeAddress() },
    ]
    const election = { timeoutMs: 3_600_000 }
    servers.push(
      await startConfigServer({ dataDir: directory(), id: 'c1', listen: peers[0]!.address, peers, logger, election }),
    )
    await expect.poll(() => other.wire.links).toMatchObject([{ id: 'c1', connected: true }])
    await stopAllWires()
  })

  // Its host says who that is before there is a core.
  it('a client that connects during the start is asked for its token', async () => {
    const peers = [{ id: 'c1', address: await freeAddress() }]
    const links: ReturnType<typeof dialer.dial>[] = []
    const transport: typeof wsTransport = {
      ...wsTransport,
      authState: { authMode: 'closed', onChange: () => () => undefined },
      listen: async (...options) => {
        const listener = await wsTransport.listen(...options)
        const early = dialer.dial(peers[0]!.address)
        await new Promise<void>((open) => (early.onOpen = open))
        links.push(early)
        return listener
      },
    }
    const store = await openRegisterStore(directory(), 'c1')
    servers.push(
      await hostConfigServer({ id: 'c1', listen: peers[0]!.address, peers, logger, store, transport }, attachMonitor),
    )
    const answer = new Promise((resolve) => (links[0]!.onMessage = resolve))
    links[0]!.send({ kind: 'getConfig', requestId: 1, group: 'main' })
    expect(await answer).toMatchObject({ kind: 'denied', why: 'missing' })
    links[0]!.close()
  })

  it('the status names the role and the process', async () => {
    const peers = [{ id: 'c1', address: await freeAddress() }]
    servers.push(await startConfigServer({ dataDir: directory(), id: 'c1', listen: peers[0]!.address, peers, logger }))
    await untilLeader([peers[0]!.address])
    const answer = await ask(peers[0]!.address, { kind: 'status', requestId: 1 })
    expect(answer.kind === 'statusAnswer' && answer.status).toMatchObject({
      id: 'c1',
      role: 'leader',
      pid: process.pid,
      note: 'group main waits for 3 servers to register: none yet',
    })
  })

  it('a data directory that is in use is refused with its reason', async () => {
    const dataDir = directory()
    const peers = [{ id: 'c1', address: await freeAddress() }]
    servers.push(await startConfigServer({ dataDir, id: 'c1', listen: peers[0]!.address, peers, logger }))
    await expect(startConfigServer({ dataDir, id: 'c1', listen: '127.0.0.1:0', peers, logger })).rejects.toThrow(
      /in use by config server c1 \(pid \d+\)/,
    )
  })

  it.each([
    [
      [
        { id: 'c1', address: 'a:1' },
        { id: 'c2', address: 'b:1' },
      ],
      'peers: a cluster has 1, 3 or 5 config servers, not 2',
    ],
    [[{ id: 'c2', address: 'a:1' }], 'peers: the list must include this server, c1, but has only c2'],
  ])('the peers %j are refused', async (peers, message) => {
    await expect(
      startConfigServer({ dataDir: directory(), id: 'c1', listen: '127.0.0.1:0', peers, logger }),
    ).rejects.toThrow(message)
  })

  it('a server with the directory of another cluster stops, and names both clusters', async () => {
    const alone = [{ id: 'c1', address: await freeAddress() }]
    const foreign = directory()
    const first = await startConfigServer({
      dataDir: foreign,
      id: 'c1',
      listen: alone[0]!.address,
      peers: alone,
      logger,
    })
    await untilLeader([alone[0]!.address])
    await first.stop()

    const peers = await Promise.all(['c1', 'c2', 'c3'].map(async (id) => ({ id, address: await freeAddress() })))
    const start = (id: string, address: string, dataDir: string): Promise<RunningConfigServer> =>
      startConfigServer({ dataDir, id, listen: address, peers, logger })
    const started = await Promise.all(peers.map(({ id, address }) => start(id, address, directory())))
    servers.push(...started.slice(1))
    await untilLeader(peers.map((p) => p.address))
    await started[0]!.stop()
    const misplaced = await start('c1', peers[0]!.address, foreign)
    const { exitCode, reason } = await misplaced.stopped
    expect(exitCode).toBe(1)
    expect(reason).toContain(`data directory ${foreign} belongs to cluster`)
    expect(reason).toMatch(/not the cluster of c[23] \(cluster .*c[23] \(cluster/)
  })
})

describe('openRegisterStore', () => {
  const ballot = { round: 7, node: 'c1' }

  it('writes survive reopening the store', async () => {
    const dir = directory()
    const store = await openRegisterStore(dir, 'c1')
    expect(store.recovered).toMatchObject({ promised: { round: 0, node: '' }, accepted: [] })
    await new Promise<void>((durable) => store.write([{ kind: 'promised', ballot }], durable))
    await store.close()
    const again = await openRegisterStore(dir, 'c1')
    expect(again.recovered).toEqual({ storeId: store.recovered.storeId, promised: ballot, accepted: [] })
    await again.close()
  })

  it.each<[string, (path: string) => void]>([
    ['missing', (path) => rmSync(path)],
    ['missingWithItsFolder', (path) => rmSync(dirname(path), { recursive: true })],
    ['cut', (path) => truncateSync(path, 8_192)],
    ['withoutItsFirstPage', (path) => writeFileSync(path, readFileSync(path).fill(0, 0, 4_096))],
    ['withoutItsSecondPage', (path) => writeFileSync(path, readFileSync(path).fill(0, 4_096, 8_192))],
  ])('a damaged register (%s) is refused with its reason, and nothing is forgotten', async (_, damage) => {
    const dir = directory()
    const store = await openRegisterStore(dir, 'c1')
    await new Promise<void>((durable) => store.write([{ kind: 'promised', ballot }], durable))
    await store.close()
    damage(join(dir, 'register', 'data.mdb'))
    await expect(openRegisterStore(dir, 'c1')).rejects.toThrow(/register.*cannot vote with a damaged store/)
  })

  it('an older copy of the register is refused with its reason', async () => {
    const [dir, copy] = [directory(), directory()]
    await (await openRegisterStore(dir, 'c1')).close()
    cpSync(join(dir, 'register'), copy, { recursive: true })
    const store = await openRegisterStore(dir, 'c1')
    await new Promise<void>((durable) => store.write([{ kind: 'promised', ballot }], durable))
    await store.close()
    cpSync(copy, join(dir, 'register'), { recursive: true })
    await expect(openRegisterStore(dir, 'c1')).rejects.toThrow(
      /the file is out of date.*cannot vote with a damaged store/,
    )
  })

  it('the directory of a replica is refused', async () => {
    const dir = directory()
    writeFileSync(join(dir, 'replica.lmdb'), '')
    await expect(openRegisterStore(dir, 'c1')).rejects.toThrow(/holds a replica's store/)
  })

  it('the store of another server is refused', async () => {
    const dir = directory()
    await (await openRegisterStore(dir, 'c1')).close()
    await expect(openRegisterStore(dir, 'c2')).rejects.toThrow(/belongs to config server c1, not to c2/)
  })

  it('a store with a flipped byte is refused', async () => {
    const dir = directory()
    const store = await openRegisterStore(dir, 'c1')
    await new Promise<void>((durable) => store.write([{ kind: 'promised', ballot }], durable))
    await store.close()
    const file = readdirSync(join(dir, 'register')).find((name) => name.endsWith('data.mdb'))!
    const path = join(dir, 'register', file)
    const bytes = readFileSync(path)
    // Every place: lmdb keeps older pages, and only the newest copy is read.
    const needle = Buffer.from('{"round":7,"node":"c1"}')
    let found = 0
    for (let at = bytes.indexOf(needle); at >= 0; at = bytes.indexOf(needle, at + 1)) {
      bytes[at + 9]! ^= 1
      found++
    }
    expect(found).toBeGreaterThan(0)
    writeFileSync(path, bytes)
    await expect(openRegisterStore(dir, 'c1')).rejects.toThrow(/is damaged: the checksum of promised is wrong/)
  })
})
