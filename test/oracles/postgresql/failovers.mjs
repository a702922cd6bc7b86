#!/usr/bin/env node
// Repeatedly kills the PostgreSQL primary together with the primary of the Coppice cluster that coordinates it, while
// clients write. Two nodes must never accept writes at once, and no acknowledged transaction may be lost.
//
//   node test/oracles/postgresql/failovers.mjs [--times 50] [--data DIR] [--port 5450]
//
// In every second round only PostgreSQL dies and its Patroni survives, which makes the failover faster. The exit code
// is 1 if a check fails. With --data, a later run continues with the same servers and also checks the writes of earlier
// runs. Without it, the data is removed after a successful run.
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { until } from '../../kit/index.mjs'
import { startCluster } from './cluster.mjs'
import { PostgresNodes } from './nodes.mjs'
import { Writers } from './writers.mjs'
import { Witness } from './witness.mjs'

const { values: flags } = parseArgs({
  options: {
    times: { type: 'string', default: '50' },
    data: { type: 'string' },
    port: { type: 'string', default: '5450' },
    'coppice-port': { type: 'string', default: '7400' },
  },
})
const times = Number(flags.times)
const dir = flags.data === undefined ? mkdtempSync(join(tmpdir(), 'postgresql-')) : resolve(flags.data)
mkdirSync(dir, { recursive: true })
// PostgreSQL may run as another user.
chmodSync(dir, 0o755)
const cluster = await startCluster({ dir, port: Number(flags['coppice-port']) })
const nodes = new PostgresNodes({ dir: join(dir, 'nodes'), etcd: cluster.etcd, port: Number(flags.port) })
const ask = (statement) => nodes.ask(statement)
const pauses = []
let acked = 0
let wrong = 0
try {
  for (const name of nodes.names) nodes.start(name)
  await waitFor('first primary', async () => (await ask('SELECT 1')) === '1')
  await ask('CREATE TABLE IF NOT EXISTS acked (writer int, n int, PRIMARY KEY (writer, n))')
  const witness = new Witness(nodes)
  const writers = new Writers(nodes, 3, join(dir, 'acknowledged'))
  for (let round = 1; round <= times && wrong === 0; round++) wrong = await failover(round, witness, writers)
  await writers.stop()
  witness.stop()
  wrong += (await writers.missing(ask)).length
  acked = writers.acked
} finally {
  await nodes.stop()
  await cluster.stop()
}
const longest = Math.max(...pauses) / 1_000
console.log(
  wrong === 0
    ? `${pauses.length} failovers: never two primaries, all ${acked} acknowledged transactions are there, at most ${longest.toFixed(1)} s without a write`
    : `WRONG; the data is in ${dir}`,
)
if (wrong === 0 && flags.data === undefined) rmSync(dir, { recursive: true })
process.exitCode = wrong === 0 ? 0 : 1

/** Returns the number of failed checks. */
async function failover(round, witness, writers) {
  await waitFor('primary with a standby that may follow it', () => isWhole(witness))
  const { primary } = witness
  const alone = round % 2 === 0
  const before = writers.acked
  const killed = performance.now()
  const [stdout] = await Promise.all([cluster.dev.succeed('chaos', 'kill', 'primary'), nodes.kill(primary, alone)])
  const isNew = () => witness.primary !== undefined && witness.primary !== primary
  await waitFor('write at another node', () => writers.acked > before + 3 && isNew())
  pauses.push(writers.longestPauseMs(killed))
  const lost = await writers.missing(ask)
  console.log(
    `${round}: ${primary}${alone ? ' (PostgreSQL alone)' : ''} and ${/\br\d+\b/.exec(stdout)?.[0] ?? stdout.trim()} killed, ` +
      `${witness.primary} leads, no write for ${(pauses.at(-1) / 1_000).toFixed(1)} s, ${writers.acked} acknowledged, ${lost.length} lost`,
  )
  for (const problem of witness.problems) console.log(`  ${problem}`)
  if (lost.length > 0) console.log(`  lost: ${lost.slice(0, 10).join(' ')}`)
  if (!alone) nodes.start(primary)
  return lost.length + witness.problems.length
}

/**
 * Whether the primary may be killed: both standbys follow it, and Patroni knows one that has every acknowledged write.
 * Patroni does not fail over without such a standby.
 */
async function isWhole({ primary }) {
  const following = await ask("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")
  const successor = await nodes.successor()
  return (
    following === `${nodes.names.length - 1}` &&
    primary !== undefined &&
    typeof successor === 'string' &&
    successor !== primary
  )
}

function waitFor(what, ask) {
  return until(`${what} (logs and data are in ${dir})`, ask, 180_000)
}
