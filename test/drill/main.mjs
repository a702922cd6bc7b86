// The disaster drill. Three hosts in network namespaces run a cluster with TLS and three groups, one of them a user's
// state machine, while applications keep writing. The operator's commands are those of
// docs/operating/recovery.md, which a shell runs exactly as they are printed. Each round has four steps:
//
//   1. Two hosts are destroyed. The survivor runs `coppice recover`, and two new hosts join.
//   2. The two dead hosts return together with their old disks, and must fence themselves.
//   3. Every host has written a scheduled, encrypted backup to S3. All three hosts are destroyed.
//   4. A new host runs `coppice init --restore` on the S3 prefix, and two more join.
//
//   npm run drill -- [--rounds 10] [--mib 100] [--limit 60]
//
// The exit code is 1 if an acknowledged write is missing, a version or fencing token has not grown, or step 1 or 4
// takes more than --limit seconds (0: no limit). It is 77 if this machine cannot run the drill, which needs Linux with
// `ip`, `unshare` and `nsenter`, and SeaweedFS (`weed` on the PATH, or micromamba to install it).
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { pause, until } from '../kit/index.mjs'
import {
  coppice,
  createNetwork,
  cutPower,
  destroy,
  installCommand,
  newHost,
  redundancy,
  run,
  start,
  stop,
} from './hosts.mjs'
import { ledger } from './ledger.mjs'
import { runbook } from './runbook.mjs'
import { findWeed, startSeaweed } from './seaweed.mjs'
import { Writer } from './writers.mjs'

const { values: flags } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    mib: { type: 'string', default: '100' },
    limit: { type: 'string', default: '60' },
    // Set when the drill has entered its own namespace.
    weed: { type: 'string' },
  },
})
const [rounds, mib, limitSeconds] = [flags.rounds, flags.mib, flags.limit].map(Number)
assert.ok([rounds, mib, limitSeconds].every(Number.isInteger), '--rounds, --mib and --limit take whole numbers')
assert.ok(rounds >= 1, '--rounds must be at least 1')
const GROUPS = ['main', 'orders', 'ledger']
const MACHINES = fileURLToPath(new URL('.', import.meta.url))
const LOCATION = 's3://my-bucket/coppice'
const BULK_VALUE_BYTES = 64 * 1024
const WAIT_TIMEOUT_MS = 300_000
const CANNOT_RUN = 77

if (flags.weed === undefined) {
  const unshare = process.getuid?.() === 0 ? ['-n'] : ['-rn']
  const probe = spawnSync('unshare', [...unshare, 'nsenter', 'ip', 'link', 'add', 'br0', 'type', 'bridge'])
  const weed = probe.status === 0 ? findWeed() : undefined
  if (weed === undefined) {
    console.error(
      `The drill cannot run here: ${probe.status === 0 ? 'SeaweedFS' : 'network namespaces'} not available.`,
    )
    process.exit(CANNOT_RUN)
  }
  const inside = ['sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...process.argv, '--weed', weed]
  process.exit(spawnSync('unshare', [...unshare, ...inside], { stdio: 'inherit' }).status ?? 1)
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130))
const dir = mkdtempSync(join(tmpdir(), 'coppice-drill-'))
const s3 = await startSeaweed(flags.weed, join(dir, 's3'))
process.once('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }))
assert.ok((await s3.request('my-bucket', { method: 'PUT' })).ok)
const places = await createNetwork(6, s3)
const logDir = mkdtempSync(join(tmpdir(), 'coppice-drill-logs-'))
const env = { ...s3.env, PATH: installCommand(dir) }
/** The hosts that are alive, by their address. */
const hosts = new Map()
let groupCount = 1
const fail = (error) => {
  console.error(error)
  console.error(`The logs of the hosts are in ${logDir}.`)
  process.exit(1)
}
process.once('uncaughtException', fail)

/** The host at this address. It has an empty disk if it is new. */
function hostAt(ip) {
  const place = places.find(({ address }) => address === ip)
  if (!hosts.has(ip)) hosts.set(ip, newHost(place, dir, logDir, env))
  return hosts.get(ip)
}

/**
 * Runs commands of the runbook. `variables` are those that the page tells the operator to set. `afterwards` receives
 * each line with its output.
 */
async function follow(steps, variables = {}, afterwards = () => undefined) {
  assert.ok(steps.length > 0)
  for (const { ip, isNew, line } of steps) {
    console.log(`  ${ip}$ ${line}`)
    const host = hostAt(ip)
    const runsServers = isNew || line.startsWith('coppice recover --yes')
    if (line === 'systemctl stop coppice') await stop(host)
    else await afterwards(line, await (runsServers ? start : run)(host, line, variables))
  }
}

function untilWhole() {
  const isWhole = async () => {
    // The request fails while the config servers are being changed or elect a leader.
    const seen = await redundancy([...hosts.values()][0])
    const groups = Object.values(seen.groups ?? {})
    const areWhole = groups.every(({ serving, hasPrimary }) => serving === 3 && hasPrimary === 1)
    assert.ok(seen.configServers === 3 && groups.length === groupCount && areWhole, JSON.stringify(seen))
    return true
  }
  return until('cluster of three config servers and three members in every group', isWhole, WAIT_TIMEOUT_MS)
}

function untilAllWrite() {
  const before = writers.map(({ acknowledged }) => acknowledged.length)
  return until(
    'new writes',
    () => writers.every(({ acknowledged }, i) => acknowledged.length > before[i]),
    WAIT_TIMEOUT_MS,
  )
}

/** The seconds until three copies, for each run of a step. */
const durations = { recovery: [], restore: [] }

/** Times a step until every group has three copies and every application writes again. */
async function timed(name, step) {
  const startedAt = performance.now()
  const seconds = () => (performance.now() - startedAt) / 1_000
  let serving
  await step(async () => {
    await untilAllWrite()
    serving = seconds()
  })
  const whole = seconds()
  console.log(`  ${name}: applications write after ${serving.toFixed(1)} s, three copies after ${whole.toFixed(1)} s`)
  durations[name].push(whole)
}

let fence = 0
async function verify(when) {
  for (const writer of writers)
    assert.deepEqual(await writer.missing([...writer.acknowledged]), [], `${writer.group} lost writes ${when}`)
  await writers[0].connected(async (db) => {
    for (const [key, start] of bulk)
      assert.equal((await db.kv.get(key)).slice(0, start.length), start, `${key} ${when}`)
    const lock = await db.lock(`drill/${fence}`)
    assert.ok(lock.token > fence, `fencing token ${lock.token} follows ${fence} ${when}`)
    fence = lock.token
  })
}

/** Calls of the ledger's entries `numbers` must arrive: once after a recovery, at least once after a restore. */
function verifyCalls(numbers, exactlyOnce) {
  return writers[2].connected(async (db) => {
    const allArrived = async () => {
      const counts = new Map(await db.machine(ledger).confirmations({}))
      return numbers.every((n) => counts.get(n) >= 1) && counts
    }
    const counts = await until('arrival of the calls between groups', allArrived, WAIT_TIMEOUT_MS)
    if (exactlyOnce) for (const n of numbers) assert.equal(counts.get(n), 1, `call ${n} was executed twice`)
  })
}

/** The number of each application's writes that the next backups must hold. */
let backedUp

async function loseTwoHosts() {
  const dead = ['10.0.0.1', '10.0.0.3'].map(hostAt)
  for (const host of dead) {
    cutPower(host)
    hosts.delete(host.id)
  }
  await timed('recovery', async (serving) => {
    await follow(runbook('A lost majority'), { COPPICE_MACHINES: MACHINES }, async (line) => {
      if (!line.startsWith('coppice recover --yes')) return
      await serving()
      // Each host that joins from now on takes a backup when it starts.
      backedUp = writers.map(({ acknowledged }) => acknowledged.length)
    })
    await untilWhole()
  })
  return dead
}

async function returnFromTheDead(dead) {
  await Promise.allSettled(dead.map((host) => start(host, 'coppice run --data /var/lib/coppice')))
  for (const host of dead) {
    assert.equal((await host.ending).code, 4, `a dead host was not fenced:\n${host.err}`)
    assert.match(host.err, /is fenced/)
    await destroy(host)
  }
}

async function loseAllHosts() {
  const survivor = hostAt('10.0.0.2')
  const { clusterId } = await coppice(survivor, 'status')
  const hasAllBackups = async () => {
    // Each check starts a process.
    await pause(500)
    const { histories } = await coppice(survivor, `backup ls ${LOCATION} --cluster ${clusterId}`)
    return new Set(histories[0]?.files.map(({ file }) => file.split('/').at(-2))).size === 3
  }
  await until('scheduled backup of each host', hasAllBackups, WAIT_TIMEOUT_MS)
  await Promise.all([...hosts.values()].map(destroy))
  hosts.clear()
  // Writes after the start of the backup may be lost. A write that is being acknowledged right now is one of them.
  await pause(1_000)
  for (const [i, writer] of writers.entries()) writer.acknowledged.length = backedUp[i]
  rmSync(join(dir, 'machines'), { recursive: true, force: true })
  await timed('restore', async (serving) => {
    const variables = {}
    await follow(runbook('A lost cluster with scheduled backups'), variables, async (line, output) => {
      if (line.startsWith('coppice init')) await serving()
      if (!line.startsWith('coppice backup ls')) return
      variables.CLUSTER = output.split('\n')[1].split(' ')[0]
      assert.equal(variables.CLUSTER, clusterId)
    })
    assert.ok(existsSync(join(dir, 'machines', 'ledger.machine')))
    await untilWhole()
  })
}

const [keygen, ...manualBackup] = runbook('Before the day')
await follow([keygen])
// The host is set up anew, now with the variables of scheduled backups.
hosts.clear()
Object.assign(env, {
  COPPICE_BACKUP_TO: LOCATION,
  COPPICE_BACKUP_ENCRYPT_TO: readFileSync(join(dir, 'backup.pub'), 'utf8').trim(),
})
const first = hostAt('10.0.0.1')
const setUp = `--machines '${MACHINES}' --data /var/lib/coppice`
const line = await start(first, `coppice init --listen 10.0.0.1 ${setUp}`)
await Promise.all(
  ['10.0.0.2', '10.0.0.3'].map((ip) =>
    start(hostAt(ip), `coppice join --listen ${ip} ${setUp}`, { COPPICE_JOIN: line }),
  ),
)
await untilWhole()
await coppice(first, 'group create orders')
await coppice(first, 'group create ledger --machine ledger.mjs')
groupCount = GROUPS.length
await follow(manualBackup)
const { url } = await coppice(first, 'invite')
const writers = []
for (const group of GROUPS) {
  const { token } = await coppice(first, `--group ${group} token create --scope read,write,lock`)
  writers.push(new Writer(url, group, token, fail))
}
/** The start of each value, by key. The values are random, so compression gains little. */
const bulk = new Map()
await writers[0].connected(async (db) => {
  for (let i = 0; i < (mib * 2 ** 20) / BULK_VALUE_BYTES; i++) {
    const value = randomBytes((BULK_VALUE_BYTES * 3) / 4).toString('base64')
    await db.kv.put(`bulk/${i}`, value)
    bulk.set(`bulk/${i}`, value.slice(0, 64))
  }
})

for (let round = 1; round <= rounds; round++) {
  console.log(`round ${round} of ${rounds}`)
  const entriesBefore = writers[2].acknowledged.length
  await untilAllWrite()
  await verify('before the disaster')
  await untilWhole()
  await returnFromTheDead(await loseTwoHosts())
  await untilAllWrite()
  await verify('in the recovery')
  await verifyCalls(writers[2].acknowledged.slice(entriesBefore), true)
  await loseAllHosts()
  await verify('in the restore')
  await verifyCalls([...writers[2].acknowledged], false)
}
await Promise.all(writers.map((writer) => writer.stop()))
for (const { group, acknowledged, reconnects } of writers)
  console.log(`${group}: ${acknowledged.length} acknowledged writes verified, ${reconnects} reconnects`)
console.log('No acknowledged write is missing, and every returning host was fenced.')
for (const [name, seconds] of Object.entries(durations)) {
  const sorted = seconds.toSorted((a, b) => a - b)
  console.log(`${name}: median ${sorted[sorted.length >> 1].toFixed(1)} s, longest ${sorted.at(-1).toFixed(1)} s`)
}
const longest = Math.max(...Object.values(durations).flat())
assert.ok(limitSeconds === 0 || longest <= limitSeconds, `a step took more than ${limitSeconds} s`)
rmSync(logDir, { recursive: true })
console.log(`The drill passed ${rounds} rounds with ${mib} MiB.`)
process.exit(0)
