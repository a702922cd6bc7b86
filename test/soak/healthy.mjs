// Checks that a healthy cluster stays healthy. Three config servers, three members and a spare get a paced mix of
// writes, reads, transactions, watches, locks, sessions and short connections, with snapshots and backups. Needs Linux.
//
//   node test/soak/healthy.mjs [--minutes 60]
//
// The exit code is 1 if a call fails, a new epoch begins, or the memory, disk or open files of a server grow in the
// second half. Growth is judged only from ten minutes on, because the history and the log must fill in the first half.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { connect } from '@coppice/vkv'
import { Cluster } from '../kit/cluster.ts'
import { runCommand } from '../kit/command.mjs'
import { pause } from '../kit/index.mjs'

const { values: flags } = parseArgs({ options: { minutes: { type: 'string', default: '60' } } })
const MS = 60_000 * Number(flags.minutes)
if (!(MS > 0)) throw new Error(`--minutes: "${flags.minutes}" is not a positive number`)
const JUDGED_FROM_MS = 10 * 60_000
const MiB = 1024 * 1024
/** A replica takes a snapshot after every 128 MiB, so each quarter of the run has at least two. */
const WRITTEN_BYTES = 1_200 * MiB
const LARGE = 'x'.repeat(256 * 1024)
const BACKUPS = 12
/** By how much the peak of the last quarter may exceed that of the third: a fraction, and an amount. */
const TOLERANCES = { 'memory, MiB': [0.1, 8], 'disk, MiB': [0.1, 8], 'open files': [0, 8] }

// The journal grows until the history is full, which must happen in the first half.
const cluster = await Cluster.start({ replicaFlags: ['--history', '128MiB'] })
const findings = []
const begunAt = performance.now()
const elapsedMs = () => performance.now() - begunAt
try {
  const { epoch } = await cluster.settled()
  const samples = []
  await Promise.all([load(), every(Math.min(2_000, MS / 20), 'a sample', () => samples.push(sample()))])
  const snapshots = cluster.replicas.flatMap(({ events }) =>
    events.filter(({ event }) => event === 'snapshotCommitted'),
  )
  const [middle, last] = [samples[samples.length >> 1], samples.at(-1)]
  const percent = (100 * (last.cpuMs - middle.cpuMs)) / (last.at - middle.at)
  console.log(`${snapshots.length} snapshots; the second half took ${percent.toFixed(0)} % of a core`)
  for (const each of (await cluster.view()).state.history)
    if (each.epoch > epoch) findings.push(`epoch ${each.epoch} began: ${each.detail}`)
  if (MS < JUDGED_FROM_MS) console.log('the run is too short to judge growth')
  else if (snapshots.length === 0) findings.push('no snapshot was taken')
  compareQuarters(samples)
} finally {
  await cluster.stop()
}
console.log(findings.length === 0 ? 'healthy' : findings.join('\n'))
process.exitCode = findings.length === 0 ? 0 : 1

/** Calls `act` at this interval until the run ends. The first failure of each activity is a finding, and ends it. */
async function every(ms, what, act) {
  try {
    for (let n = 0; n * ms < MS; n++) {
      await pause(n * ms - elapsedMs())
      await act(n)
    }
    await pause(MS - elapsedMs())
  } catch (error) {
    findings.push(`${what} failed after ${Math.round(elapsedMs() / 1_000)} s: ${error}`)
  }
}

async function load() {
  const db = await cluster.connect({ timeout: '10s' })
  const { kv } = db
  const held = { lock: await db.lock('held', { ttl: '5s' }), session: await db.session({ ttl: '5s' }) }
  const largeEveryMs = (Math.max(MS, JUDGED_FROM_MS) * LARGE.length) / WRITTEN_BYTES
  await Promise.all([
    every(largeEveryMs, 'a large put', (n) => kv.put(`large/${n % 16}`, LARGE)),
    every(500, 'a mix of small calls', (n) =>
      Promise.all([
        kv.put(`small/${n % 500}`, String(n)),
        kv.put(`expiring/${n}`, 'x', { ttl: '2s' }),
        kv.txn().put('from', String(-n)).put('to', String(n)).commit(),
        kv.update('counter', (value) => String(Number(value ?? 0) + 1)),
        kv.get(`small/${(7 * n) % 500}`),
      ]),
    ),
    every(5_000, 'a short connection', visit),
    every(Math.max(MS, JUDGED_FROM_MS) / BACKUPS, 'a backup', backUp),
  ])
  for (const [name, { valid }] of Object.entries(held)) if (!valid) findings.push(`the ${name} was lost`)
}

/** A client that connects, uses a lock, a session, a range and a watch, and leaves. */
async function visit(n) {
  const db = await connect(cluster.addresses)
  try {
    await db.withLock(`lock/${n}`, () => db.kv.count({ prefix: 'small/' }))
    const watch = db.kv.watch(`visitor/${n}`)
    await db.kv.put(`visitor/${n}`, 'x', { session: await db.session() })
    for await (const change of watch) return change
  } finally {
    await db.close()
  }
}

async function backUp(n) {
  const { code, err } = await runCommand([
    'backup',
    join(cluster.dir, `backup-${n}`),
    '--config',
    cluster.addresses.join(),
  ])
  if (code !== 0) throw new Error(err)
}

function sample() {
  const usageOf = ({ pid, dataDir }) => ({
    // The resident size would also count the mapped pages of the data files, which belong to the page cache.
    'memory, MiB': Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1024,
    'disk, MiB': diskBytes(dataDir) / MiB,
    'open files': readdirSync(`/proc/${pid}/fd`).length,
  })
  return { at: elapsedMs(), cpuMs: cpuMs(), usages: cluster.processes.map(usageOf) }
}

/** A server may remove a file between the listing and the look at it. */
function diskBytes(dir) {
  const blocksOf = (name) => statSync(join(dir, name), { throwIfNoEntry: false })?.blocks ?? 0
  return readdirSync(dir, { recursive: true }).reduce((sum, name) => sum + 512 * blocksOf(name), 0)
}

/** The processor time of this process, of its children that have ended, and of the servers. */
function cpuMs() {
  const ticksOf = (pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 15)
  return [process, ...cluster.processes].flatMap(({ pid }) => ticksOf(pid)).reduce((sum, ticks) => sum + 10 * ticks, 0)
}

/** Memory and disk rise and fall with every snapshot, so their peaks are compared. */
function compareQuarters(samples) {
  const quarters = [0, 1, 2, 3].map((i) => samples.filter(({ at }) => Math.floor((4 * at) / MS) === i))
  for (const [name, [fraction, amount]] of Object.entries(TOLERANCES)) {
    for (const [i, { id }] of cluster.processes.entries()) {
      const peaks = quarters.map((quarter) => Math.round(Math.max(0, ...quarter.map(({ usages }) => usages[i][name]))))
      const line = `${id}: ${name}, peaks by quarter: ${peaks.join(', ')}`
      console.log(line)
      if (MS >= JUDGED_FROM_MS && peaks[3] > (1 + fraction) * peaks[2] + amount) findings.push(`growth of ${line}`)
    }
  }
}
