// Fills a real file system below a cluster while it makes one kind of write, frees it again, and checks that nothing
// was lost.
import { execFileSync, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Db } from '@coppice/vkv'
import { expect, onTestFinished } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { countOf, upTo, ValueModel } from './large-values.ts'

const MiB = 2 ** 20
const VALUE_BYTES = 2 ** 15
const FILLER_BYTES = 16 * MiB
const PROVOKE_MS = 45_000
/** lmdb prints a refused write itself, and one that was cut short as an I/O error. No server may report the latter as such. */
const PRINTED_BY_LMDB =
  /^(Write error: .*)?Error: (No space left on device: Attempting to write page .*|Input\/output error)$/

export const canMount = process.platform === 'linux' && spawnSync('unshare', ['--mount', 'true']).status === 0

/**
 * With `fill`, another program takes the rest of the disk, and with `free` it returns what it took.
 * `counts.fills` is how often it has found space to take.
 */
export function mountDisk(mib: number) {
  const parent = mkdtempSync(join(tmpdir(), 'coppice-full-'))
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mib}m,mode=700`, 'none', parent])
  onTestFinished(() => {
    execFileSync('umount', ['-l', parent])
    rmSync(parent, { recursive: true })
  })
  const counts = { fills: 0 }
  const fill = (leftMib: number) =>
    until('a full disk', () => {
      const { bavail, bsize } = statfsSync(parent)
      const bytes = bavail * bsize - leftMib * MiB
      if (bytes > 0) counts.fills++
      // A file that does not fit gives back all of its space. Servers write meanwhile, so one large file would rarely fit.
      for (let rest = bytes; rest > 0; rest -= FILLER_BYTES)
        spawnSync('fallocate', ['-l', String(Math.min(rest, FILLER_BYTES)), join(parent, `filler-${randomUUID()}`)])
      return bytes <= 0
    })
  const free = () => {
    for (const name of readdirSync(parent)) if (name.startsWith('filler-')) rmSync(join(parent, name))
  }
  return { parent, fill, free, counts }
}

interface Kind {
  /** Matches the path that a server names when the disk refuses this write. */
  readonly path: RegExp
  /** Whether the servers must believe that there is space, because they would not attempt the write otherwise. */
  readonly isUnforeseen: boolean
  /** Causes such writes. It is called again until one is refused, and may end only when the disk has space. */
  provoke(db: Db, cluster: Cluster): Promise<unknown>
}

const putMany = (db: Db, count: number, bytes: number) =>
  Promise.all(upTo(count).map(() => db.kv.put(`other/${randomUUID()}`, 'x'.repeat(bytes))))

export const WRITES = {
  log: {
    path: /\/log$/,
    isUnforeseen: true,
    provoke: (db) => Promise.all(upTo(500).map((n) => db.kv.delete(String(n).padEnd(1_000, 'x')))),
  },
  // A large store gives its idle log files to the first blocks, so the deletes that every round begins with may not suffice.
  journal: {
    path: /\/journal$/,
    isUnforeseen: false,
    async provoke(db) {
      for await (const { key } of db.kv.range({ prefix: 'big/', limit: 1 })) await db.kv.delete(key)
    },
  },
  values: { path: /\/values$/, isUnforeseen: true, provoke: (db) => putMany(db, 8, VALUE_BYTES) },
  snapshot: {
    path: /\/replica\.lmdb$/,
    isUnforeseen: true,
    async provoke(db, { addresses }) {
      await putMany(db, 1_000, 400)
      // A backup without the history asks for a snapshot.
      const dir = mkdtempSync(join(tmpdir(), 'coppice-backup-'))
      await runCommand(['backup', join(dir, 'file'), '--no-history', '--config', addresses.join()])
      rmSync(dir, { recursive: true })
    },
  },
  // Every epoch is stored by the replicas, and lengthens the config server's record.
  metadata: {
    path: /\/(register|replica\.lmdb)$/,
    isUnforeseen: false,
    async provoke(_, cluster) {
      const [primary] = (await cluster.view()).state.members
      // Naming only the current members would shrink the group for good while one of them is out.
      const others = cluster.replicas.map(({ id }) => id).filter((id) => id !== primary)
      await cluster.admin.reconfigure([...others, primary!], randomUUID())
    },
  },
} satisfies Record<string, Kind>

/**
 * Runs one round for each kind of write, on a cluster whose servers all share one disk. A round may have to be repeated.
 * `starts` has the version at which each round began.
 */
export async function expectToOutlastFullDisk(replicas: number, dataMib: number, kinds: (keyof typeof WRITES)[]) {
  const disk = mountDisk(400 + replicas * (100 + 4 * dataMib))
  const cluster = await Cluster.start({
    configServers: 1,
    replicas,
    wanted: replicas,
    parent: disk.parent,
    command: fileURLToPath(new URL('stale-statfs.mjs', import.meta.url)),
    // A small store uses value files only if its cache is smaller still.
    replicaFlags: kinds.includes('values') ? ['--value-cache', '1MiB'] : [],
  })
  onTestFinished(() => cluster.stop())
  const refused: string[] = []
  const errors: string[] = []
  const lmdbLines = new Map<string, number>()
  for (const server of cluster.processes)
    server.onLine = (line) => {
      refused.push(/no space for (\S+) \(ENOSPC, \d+ MiB free\)/.exec(line)?.[1] ?? '')
      if (PRINTED_BY_LMDB.test(line)) lmdbLines.set(server.id, (lmdbLines.get(server.id) ?? 0) + 1)
      else if (/^Error: |Input\/output error/.test(line)) errors.push(line)
    }
  const db = await cluster.connect({ timeout: '120s' })
  const model = new ValueModel(VALUE_BYTES)
  await model.write(db, upTo((dataMib * MiB) / VALUE_BYTES + 1))
  const flags = ['--config', cluster.addresses.join()]
  const ample = join(cluster.dir, 'ample')

  const rounds = [...kinds]
  const starts: number[] = []
  for (const name of rounds) {
    const kind: Kind = WRITES[name]
    const { version } = await db.kv.put('round', name)
    starts.push(version)
    if (kind.isUnforeseen) writeFileSync(ample, '')
    refused.length = 0
    // The other program also takes the ballast, and whatever a server gives up.
    const fill = () => {
      for (const { dataDir } of cluster.replicas) rmSync(join(dataDir, 'log/reserve'), { force: true })
      return disk.fill(0)
    }
    await fill()
    const deleted = db.kv.deleteRange({ prefix: 'big/0000' })
    let isRefused = false
    const provoked = (async () => {
      await deleted
      await until('the last write', () => isRefused || kind.provoke(db, cluster).then(() => false), 120_000)
    })()
    const hasEnded = () => cluster.processes.some(({ isRunning }) => !isRunning)
    const wasRefused = ({ path }: Kind) => refused.some((each) => path.test(each))
    const deadline = performance.now() + PROVOKE_MS
    await until(`a refused write: ${name}`, () =>
      fill().then(() => hasEnded() || wasRefused(kind) || performance.now() > deadline),
    )
    if (!hasEnded() && !wasRefused(kind)) {
      // A group that waits for space for its log or for a new epoch attempts no other write, so the round is repeated.
      expect([WRITES.log, WRITES.metadata].some(wasRefused), `${name}: refused ${[...new Set(refused)]}`).toBe(true)
      expect(rounds.push(name), 'the number of rounds').toBeLessThan(kinds.length + 4)
    }
    isRefused = true
    disk.free()
    rmSync(ample, { force: true })

    expect(
      cluster.processes.filter(({ isRunning }) => !isRunning).map(({ err }) => err),
      name,
    ).toEqual([])
    await provoked
    await until('a write', () => db.kv.put('round', 'ended'))
    await cluster.whole()
    expect(await runCommand(['verify', ...flags]), name).toMatchObject({ code: 0 })
    const undo = ['kv', 'undo', '--prefix', 'big/', '--to', String(version), '--yes', ...flags]
    // Measurements of the full disk may reach the primary only after that write, and count until the next ones do.
    const undone = await until('space for the undo', async () => {
      const result = await runCommand(undo)
      return !result.err.includes('are out of space') && result
    })
    expect(undone.code, `${name}: ${undone.err}`).toBe(0)
    await model.check(db)
  }
  for (const replica of cluster.replicas)
    expect(countOf(replica, 'historyLost') + countOf(replica, 'historyDamaged')).toBe(0)
  expect(errors, 'the errors that the servers have printed').toEqual([])
  // A server gives lmdb another attempt only after it has found space, and the disk had space only before a fill.
  for (const [id, lines] of lmdbLines)
    expect(lines, `the lines of lmdb at ${id}`).toBeLessThanOrEqual(disk.counts.fills)
  return { cluster, db, model, starts }
}
