// The disaster drill. Three hosts in network namespaces run a cluster with TLS and three groups, one of them a user's
// state machine, while applications keep writing. Each round has four steps:
//
//   1. Two hosts are destroyed. The survivor runs `coppice recover`, and two new hosts join.
//   2. The two dead hosts return together with their old disks, and must fence themselves.
//   3. An encrypted backup goes to S3, and all three hosts are destroyed.
//   4. A new host runs `coppice init --restore`, and two more join.
//
//   npm run drill -- [--rounds 10] [--mib 100] [--limit 60]
//
// The exit code is 1 if an acknowledged write is missing, a version or fencing token has not grown, or step 1 or 4
// takes more than --limit seconds (0: no limit). It is 77 if this machine cannot run the drill, which needs Linux with
// `ip`, `unshare` and `nsenter`, and SeaweedFS (`weed` on the PATH, or micromamba to install it).
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { createNetwork, Host } from './drill/hosts.mjs'
import { ledger } from './drill/ledger.mjs'
import { findWeed, startSeaweed } from './drill/seaweed.mjs'
import { Writer } from './drill/writers.mjs'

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
const MACHINES = fileURLToPath(new URL('drill', import.meta.url))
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
const places = await createNetwork(5, s3)
const logDir = mkdtempSync(join(tmpdir(), 'coppice-drill-logs-'))
const newHost = (place) => new Host(place, dir, logDir, s3.env)
let hosts = []
let groupCount = 1
const fail = (error) => {
  console.error(error)
  console.error(`The logs of the hosts are in ${logDir}.`)
  process.exit(1)
}
process.once('uncaughtException', fail)

async function until(what, isDone, lastSeen = () => '') {
  for (const deadline = performance.now() + WAIT_TIMEOUT_MS; !(await isDone()); await sleep(500))
    assert.ok(performance.now() < deadline, `timed out waiting for ${what} ${lastSeen()}`)
}

/** Two new hosts join with one command each. Resolves when every group has three members again. */
async function grow(first, line, free, machines) {
  hosts = [first, ...free.map(newHost)]
  await Promise.all(
    hosts.slice(1).map((host) => host.start(['join', '--listen', host.place.address, '--machines', machines], line)),
  )
  await untilWhole()
}

function untilWhole() {
  let seen
  const isWhole = async () => {
    // The request fails while the config servers are being changed or elect a leader.
    seen = await hosts[0].redundancy().catch((error) => ({ error: error.message }))
    const groups = Object.values(seen.groups ?? {})
    const areWhole = groups.every(({ serving, hasPrimary }) => serving === 3 && hasPrimary === 1)
    return seen.configServers === 3 && groups.length === groupCount && areWhole
  }
  return until('three members in every group, and three config servers', isWhole, () => JSON.stringify(seen))
}

function untilAllWrite() {
  const before = writers.map(({ acknowledged }) => acknowledged.length)
  return until('new writes', () => writers.every(({ acknowledged }, i) => acknowledged.length > before[i]))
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
  return writers[2].connected((db) =>
    until('the calls between groups', async () => {
      const counts = new Map(await db.machine(ledger).confirmations({}))
      if (exactlyOnce) for (const n of numbers) assert.ok(counts.get(n) <= 1, `call ${n} was executed twice`)
      return numbers.every((n) => counts.get(n) >= 1)
    }),
  )
}

async function loseTwoHosts(survivor) {
  const dead = hosts.filter((host) => host !== survivor)
  for (const host of dead) host.kill()
  await timed('recovery', async (serving) => {
    await survivor.stop()
    const { join: line, lossless } = await survivor.start(['recover', '--yes'])
    assert.equal(lossless, true)
    await serving()
    await grow(survivor, line, places.slice(3), MACHINES)
  })
  return dead
}

async function returnFromTheDead(dead) {
  await Promise.allSettled(dead.map((host) => host.start(['run'])))
  for (const host of dead) {
    assert.equal(await host.exited, 4, `a dead host was not fenced:\n${host.log}`)
    assert.match(host.log, /is fenced/)
    await host.destroy()
  }
}

async function loseAllHosts() {
  const safe = writers.map(({ acknowledged }) => acknowledged.length)
  await hosts[0].coppice('backup', 's3://backups/drill.backup', '--encrypt-to', recipient)
  await untilAllWrite()
  await Promise.all(hosts.map((host) => host.destroy()))
  // Writes after the start of the backup may be lost. A write that is being acknowledged right now is one of them.
  await sleep(1_000)
  for (const [i, writer] of writers.entries()) writer.acknowledged.length = safe[i]
  await timed('restore', async (serving) => {
    const first = newHost(places[0])
    hosts = [first]
    const source = ['s3://backups/drill.backup', '--identity', keyFile]
    const { join: line } = await first.start(['init', '--listen', first.place.address, '--restore', ...source])
    await serving()
    // The new hosts take the state machine's code from the backup too.
    const machines = join(dir, 'machines')
    await first.coppice('backup', 'extract', ...source, machines)
    assert.ok(existsSync(join(machines, 'ledger.machine')))
    await grow(first, line, places.slice(1, 3), machines)
  })
}

hosts = [newHost(places[0])]
const founded = await hosts[0].start(['init', '--listen', places[0].address, '--machines', MACHINES])
await grow(hosts[0], founded.join, places.slice(1, 3), MACHINES)
await hosts[0].coppice('group', 'create', 'orders')
await hosts[0].coppice('group', 'create', 'ledger', '--machine', 'ledger.mjs')
groupCount = GROUPS.length
const { url } = await hosts[0].coppice('invite')
const keyFile = join(dir, 'backup.key')
const { recipient } = await hosts[0].coppice('backup', 'keygen', keyFile)
const writers = []
for (const group of GROUPS) {
  const { token } = await hosts[0].coppice('--group', group, 'token', 'create', '--scope', 'read,write,lock')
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
  await returnFromTheDead(await loseTwoHosts(hosts[round % 3]))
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
