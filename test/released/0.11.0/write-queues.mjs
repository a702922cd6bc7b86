// Writes jobs in every state: `node write-queues.mjs COMMAND DIRECTORY`. The queues below `snapshot/` are in the replica's
// snapshot, and those below `log/` only in its log. Leaves `queues` and `queues.backup`, and prints what `get` returns.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const DAY_MS = 86_400_000
const NINE_YEARS_MS = 9 * 365 * DAY_MS

const [command, into] = process.argv.slice(2)
const running = `${into}-queues`
const flags = ['--id', 'c1', '--listen', CONFIG, '--peers', `c1=${CONFIG}`, '--wanted', '1']
const configServer = spawn(
  process.execPath,
  [command, 'server', 'configsvc', ...flags, '--data', join(running, 'c1')],
  { stdio: 'ignore' },
)
const replica = spawn(process.execPath, [join(import.meta.dirname, 'values-replica.mjs'), CONFIG, join(running, 'r1')])
const servers = [replica, configServer]
process.on('exit', () => servers.forEach((server) => server.kill('SIGKILL')))
let snapshots = 0
createInterface({ input: replica.stderr }).on('line', (line) => {
  if (JSON.parse(line).event === 'snapshotCommitted') snapshots++
})
const db = await connect([CONFIG], { timeout: '60s' })
const jobs = {}

async function writeJobs(name) {
  async function fail(id, options) {
    const queue = db.queue(name, options)
    await queue.enqueue({ id }, { id })
    const worker = queue.work(() => Promise.reject(new Error(`${id} has failed`)))
    while ((await queue.get(id)).error === undefined) await sleep(20)
    await worker.close()
  }
  await fail('dead', { attempts: 1 })
  await fail('pausing', { backoff: () => NINE_YEARS_MS })

  const queue = db.queue(name)
  await queue.enqueue({ id: 'completed' }, { id: 'completed', idempotencyKey: name, idempotencyTtl: NINE_YEARS_MS })
  await queue.enqueue({ id: 'running' }, { id: 'running' })
  const { promise: started, resolve } = Promise.withResolvers()
  const handle = (job) =>
    job.id === 'completed' ? job.complete(db.kv.txn().put(name, 'completed')) : new Promise(() => resolve())
  queue.work(handle, { ttl: DAY_MS, timeout: DAY_MS })
  await started

  await queue.enqueue({ id: 'ready' }, { id: 'ready' })
  await queue.enqueue({ text: 'x'.repeat(5_000) }, { id: 'large' })
  const generated = await queue.enqueue({ id: 'generated' })
  await queue.enqueue({ id: 'cancelled' }, { id: 'cancelled' })
  await db.kv
    .txn()
    .cancel(queue, 'cancelled')
    .enqueue(queue, { id: 'delayed' }, { id: 'delayed', delay: NINE_YEARS_MS })
    .commit()
  jobs[name] = []
  for (const id of ['ready', 'large', generated, 'delayed', 'pausing', 'running', 'dead'])
    jobs[name].push(await queue.get(id))
}

await writeJobs('snapshot/mail')
await sleep(2_000)
const before = snapshots
for (let i = 0; i < 3; i++) await db.kv.put('filler', 'x'.repeat(1_000_000))
while (snapshots === before) await sleep(20)
await sleep(2_000)
const settled = snapshots
await writeJobs('log/mail')
await sleep(1_000)
// The copy holds what a power failure would leave.
for (const server of servers) server.kill('SIGSTOP')
await sleep(500)
if (snapshots !== settled) throw new Error('the later jobs are in a snapshot too')
cpSync(running, join(into, 'queues'), { recursive: true, filter: (path) => !statSync(path).isSocket() })
for (const server of servers) server.kill('SIGCONT')
await db.kv.put('resumed', '')
execFileSync(process.execPath, [command, 'backup', join(into, 'queues.backup'), '--config', CONFIG])
await Promise.all(servers.map((server) => (server.kill('SIGKILL'), once(server, 'close'))))
rmSync(running, { recursive: true })
console.log(JSON.stringify(jobs))
process.exit()
