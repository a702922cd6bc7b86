import type { RunningConfigServer } from '@coppice/configsvc/server'
import type { LogFields, Logger } from '@coppice/runtime/server'
import type { EventName } from '@coppice/protocol'
import type { ReplicaStorage, RunningReplica } from '@coppice/replica/server'
import { connect } from '@coppice/vkv'
import { startVkvReplica, type StartVkvReplicaOptions } from '@coppice/vkv/server'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { startConfigServer } from '@coppice/server/configsvc'
import { expect, test } from 'vitest'
import { freeAddress } from '../../kit/index.mjs'
import { freshDir, onCleanup } from './support/stores.ts'

/** A logger that remembers, and promises of events to come. */
class Journal implements Logger {
  readonly lines: { readonly name: string; readonly fields: LogFields }[] = []
  #waiting: { readonly name: string; readonly resolve: (fields: LogFields) => void }[] = []

  readonly event = (name: EventName, fields: LogFields = {}): void => this.#take(name, fields)
  readonly debug = (text: string, fields: LogFields = {}): void => this.#take(text, fields)
  readonly warn = (text: string, fields: LogFields = {}): void => this.#take(text, fields)
  readonly error = (text: string, fields: LogFields = {}): void => this.#take(text, fields)

  /** Fields of the first such event, past or to come. */
  seen(name: EventName): Promise<LogFields> {
    const past = this.lines.find((l) => l.name === name)
    if (past !== undefined) return Promise.resolve(past.fields)
    return new Promise((resolve) => this.#waiting.push({ name, resolve }))
  }

  #take(name: string, fields: LogFields): void {
    this.lines.push({ name, fields })
    for (const w of this.#waiting) if (w.name === name) w.resolve(fields)
    this.#waiting = this.#waiting.filter((w) => w.name !== name)
  }
}

async function startConfig(wanted: number): Promise<RunningConfigServer> {
  // The port must be known to be its own peer.
  const address = await freeAddress()
  const peers = [{ id: 'c1', address }]
  const server = await startConfigServer({
    dataDir: freshDir(),
    id: 'c1',
    listen: address,
    peers,
    wanted,
    logger: new Journal(),
  })
  onCleanup(() => server.stop())
  return server
}

type Extra = Partial<StartVkvReplicaOptions>

async function start(
  config: string,
  extra: Extra = {},
): Promise<{ replica: RunningReplica; journal: Journal; dataDir: string }> {
  const journal = new Journal()
  const dataDir = extra.dataDir ?? freshDir()
  const replica = await startVkvReplica({
    dataDir,
    id: 'r1',
    group: 'main',
    listen: '127.0.0.1:0',
    configServers: [{ id: 'c1', address: config }],
    logger: journal,
    ...extra,
  })
  onCleanup(() => replica.stop())
  return { replica, journal, dataDir }
}

test('three replicas form an epoch, and a restarted one keeps its store', async () => {
  const config = await startConfig(3)
  const all = await Promise.all(['r1', 'r2', 'r3'].map((id) => start(config.address, { id })))
  for (const { journal } of all) expect(await journal.seen('activated')).toMatchObject({ epoch: 1 })
  const [first] = all
  await first!.replica.stop()
  expect(await first!.replica.stopped).toEqual({ exitCode: 0, reason: 'stopped' })
  const again = await start(config.address, { id: 'r1', dataDir: first!.dataDir })
  expect(await again.journal.seen('recovered')).toMatchObject({ epoch: 1 })
})

test('await using stops a config server and a replica', async () => {
  const config = await startConfig(1)
  for (const server of [(await start(config.address)).replica, config]) {
    {
      await using _used = server
    }
    expect(await server.stopped).toEqual({ exitCode: 0, reason: 'stopped' })
  }
})

test('a replica whose port is in use does not start, and frees its directory', async () => {
  const holder = createServer().listen(0, '127.0.0.1')
  await once(holder, 'listening')
  onCleanup(() => void holder.close())
  const { port } = holder.address() as { port: number }
  const dataDir = freshDir()
  await expect(start('127.0.0.1:1', { dataDir, listen: `127.0.0.1:${port}` })).rejects.toThrow(String(port))
  await start('127.0.0.1:1', { dataDir })
})

test('a replica with the directory of another cluster stops with exit code 1', async () => {
  const blue = await startConfig(1)
  const { replica, journal, dataDir } = await start(blue.address)
  await journal.seen('activated')
  await replica.stop()
  const green = await startConfig(1)
  // Its cluster is formed by a replica of its own.
  const other = await start(green.address, { id: 'r2' })
  await other.journal.seen('activated')
  const wrong = await start(green.address, { dataDir })
  const { exitCode, reason } = await wrong.replica.stopped
  expect(exitCode).toBe(1)
  expect(reason).toContain(`data directory ${dataDir} belongs to a different cluster`)
})

test('a replica whose disk fails stops with exit code 1', async () => {
  const config = await startConfig(1)
  let store: ReplicaStorage | undefined
  const { replica, journal } = await start(config.address, { storage: (opened) => (store = opened) })
  await journal.seen('activated')
  store!.onFailed('replica.lmdb: Input/output error')
  const { exitCode, reason } = await replica.stopped
  expect(exitCode).toBe(1)
  expect(reason).toBe('replica.lmdb: Input/output error')
})

/** Writes less than makes a snapshot due, stops the replica and starts it again. Returns what the restart found. */
async function restartAfterWrites(extra: Extra): Promise<{ lastWrite: number; recovered: LogFields }> {
  const config = await startConfig(1)
  const { replica, dataDir } = await start(config.address, { snapshotEveryBytes: 1_000_000, ...extra })
  const db = await connect(`coppice://${config.address}`, { timeout: '60s' })
  onCleanup(() => db.close())
  const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`)
  const valueOf = (key: string): string => key.padEnd(10_000, '.')
  const written = await Promise.all(keys.map((key) => db.kv.put(key, valueOf(key))))
  await replica.stop()
  expect(await replica.stopped).toEqual({ exitCode: 0, reason: 'stopped' })
  const recovered = await (await start(config.address, { dataDir })).journal.seen('recovered')
  expect(await Promise.all(keys.map((key) => db.kv.get(key)))).toEqual(keys.map(valueOf))
  await db.close()
  return { lastWrite: Math.max(...written.map(({ version }) => version)), recovered }
}

test('a restart after a clean stop loads a snapshot of the last write', { timeout: 60_000 }, async () => {
  const { lastWrite, recovered } = await restartAfterWrites({})
  expect(recovered['snapshot']).toBeGreaterThan(lastWrite)
})

test('a stop ends although its snapshot never does, and loses nothing', { timeout: 60_000 }, async () => {
  let chunks = 0
  const storage = (store: ReplicaStorage): ReplicaStorage => {
    const write = store.write.bind(store)
    // The chunks reach the disk, but the replica is never notified.
    store.write = (token, writes) => {
      const isSnapshot = writes.some(({ kind }) => kind === 'snapshotChunk')
      if (isSnapshot) chunks += writes.length
      write(isSnapshot ? -token : token, writes)
    }
    return store
  }
  const { recovered } = await restartAfterWrites({ storage })
  expect(chunks).toBeGreaterThan(0)
  expect(recovered['snapshot']).toBe(1)
})
