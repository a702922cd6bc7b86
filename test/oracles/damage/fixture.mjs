// Three members with intact data, from whose saved directories each trial starts. All values are in committed snapshots,
// so the log cannot stand in for them. A replica begins a new value file at each start, which divides them among files.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'
import { FixtureReplicas } from './fixture-replicas.mjs'
import { Model, valueOf } from './model.mjs'
import { NAMES } from './operations.mjs'

const SCRIPT = fileURLToPath(new URL('held-repairs-replica.mjs', import.meta.url))
const MB = 1_000_000
/** A value of this length completes a block of the journal. */
const BLOCK_BYTES = 300_000

/** The history to keep, and the megabytes of overwritten values after each of the three sets of keys. */
const LAYOUTS = {
  small: { historyMib: 64, garbage: [0, 0, 0] },
  /** The second of these rollbacks skips few indexes, because it soon follows the first. */
  rolledBack: { historyMib: 64, garbage: [0, 0, 0], rollbacks: 2 },
  /** A file of the journal covers 16 MiB, and an overwrite counts twice. */
  longHistory: { historyMib: 64, garbage: [9, 9, 0] },
  /** Values are reclaimed only when the newest 40 MiB of changes no longer include them. */
  rewritten: { historyMib: 4, garbage: [0, 0, 80] },
}

export const keysOf = (name) => [0, 1, 2].map((n) => `${name}/${n}`)
export const isRewritten = (path) => /\d-\d+\.values$/.test(path)

export class Fixture {
  model = new Model()

  constructor(cluster) {
    this.cluster = cluster
  }

  static async create(layout, seed) {
    const { historyMib } = LAYOUTS[layout]
    const cluster = await Cluster.start({
      configServers: 1,
      replicas: 3,
      scripts: { r1: SCRIPT, r2: SCRIPT, r3: SCRIPT },
      replicaFlags: ['--value-cache', '0', '--history', `${historyMib}MiB`],
    })
    try {
      // A clean exit saves the compiled code, which shortens all later starts.
      await cluster.configServers[0].stop()
      const fixture = new Fixture(cluster)
      const replicas = new FixtureReplicas(cluster, historyMib * 2 ** 20)
      await fixture.#write(replicas, layout, seeded(seed)).finally(() => replicas.stop())
      for (const server of cluster.processes)
        cpSync(server.dataDir, fixture.savedDirOf(server), {
          recursive: true,
          // Every trial would copy the ballast, which holds no data.
          filter: (path) => !statSync(path).isSocket() && !path.endsWith('reserve'),
        })
      return fixture
    } catch (error) {
      await cluster.stop()
      throw error
    }
  }

  savedDirOf({ dataDir }) {
    return `${dataDir}.saved`
  }

  async killAll() {
    await Promise.all(this.cluster.processes.map((server) => server.kill()))
  }

  holdRepairs(isHeld) {
    for (const { dataDir } of this.cluster.replicas)
      if (isHeld) writeFileSync(`${dataDir}.held`, '')
      else rmSync(`${dataDir}.held`, { force: true })
  }

  /** Gives the stopped servers their intact directories back. */
  restore() {
    for (const server of this.cluster.processes) {
      rmSync(server.dataDir, { recursive: true, force: true })
      cpSync(this.savedDirOf(server), server.dataDir, { recursive: true })
      server.events.length = 0
    }
  }

  async #write(replicas, layout, random) {
    await replicas.restart()
    for (let n = 0; n < (LAYOUTS[layout].rollbacks ?? 0); n++) await this.#rollBack(replicas, n)
    const { cluster, model } = this
    const db = await cluster.connect()
    // The reply of the range delete is too large to be stored.
    const lengthOf = (key) => (key.startsWith('etcdDelete/') ? 30_000 : 512 + Math.floor(random() * 3_000))
    async function put(key, length = lengthOf(key)) {
      const value = valueOf(`${key} ${model.writes.length}`, length)
      const [{ version }] = key.startsWith('merge/')
        ? await db.kv.merge([{ key, type: 'set', lca: { version: 0 }, incoming: { value } }])
        : [await db.kv.put(key, value)]
      model.current.set(key, value)
      model.writes.push({ key, value, version })
    }

    async function enqueue(queue, key) {
      const value = valueOf(key, lengthOf(key))
      const { version } = await db.kv.txn().enqueue(db.queue(queue), JSON.parse(value), { id: key }).commit()
      model.jobs.set(key, { queue, value })
      model.writes.push({ key, value, version })
    }

    await put('merge/first')
    for (const [n, megabytes] of LAYOUTS[layout].garbage.entries()) {
      for (const name of NAMES.all)
        await (NAMES.jobs.includes(name) ? enqueue(`${name}/`, keysOf(name)[n]) : put(keysOf(name)[n]))
      for (let i = 0; i < megabytes; i++) await db.kv.put('garbage', 'g'.repeat(MB))
      await db.kv.delete('garbage')
      await this.#snapshot(db)
      if (layout === 'rewritten' && megabytes > 0)
        for (const { dataDir } of cluster.replicas)
          await until('rewritten file', () => readdirSync(join(dataDir, 'values')).some(isRewritten))
      await replicas.restart()
    }
    await put('before the overwrites')
    model.beforeOverwrites = model.writes.at(-1).version
    if (layout === 'rewritten') model.historyAfter = model.beforeOverwrites
    for (const key of NAMES.history.flatMap(keysOf)) await put(key)
    await put('end of a block', BLOCK_BYTES)
    await put('next block')
    await this.#snapshot(db)
    await replicas.restart()
    for (const key of keysOf('lost')) await put(key)
    // A snapshot has a copy of the values in the open block. Small values end that block, and add none to the last file.
    await Promise.all(Array.from({ length: BLOCK_BYTES / 500 }, () => db.kv.put('small', 'x'.repeat(500))))
    await this.#snapshot(db)
    await db.close()
  }

  /** Declares that the directories are older copies. The versions after the newest one then count as lost writes. */
  async #rollBack(replicas, n) {
    const db = await this.cluster.connect()
    const { version } = await db.kv.put('small', 'value')
    await db.close()
    this.model.skipped.push(version + 1_000)
    await replicas.stop()
    const id = `again-${Math.floor(Date.now() / 1_000) + n}`
    const dirs = this.cluster.processes.map(({ dataDir }) => dataDir)
    const { code, err } = await runCommand(['reset-cluster-id', '--as', id, ...dirs])
    assert.equal(code, 0, err)
    this.cluster.forgetClusterId()
    await replicas.restart()
  }

  /** Writes whose condition fails fill the log, and nothing else. */
  async #snapshot(db) {
    const { version } = await db.kv.put('small', 'value')
    this.model.current.set('small', 'value')
    const hasSnapshot = ({ events }) =>
      events.some(({ event, index }) => event === 'snapshotCommitted' && index > version)
    await until('snapshots', async () => {
      await db.kv.put('small', 'x'.repeat(MB / 2), { ifAbsent: true })
      return this.cluster.replicas.every(hasSnapshot)
    })
  }
}
