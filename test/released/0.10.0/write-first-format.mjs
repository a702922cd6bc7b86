// Writes a group that has never switched its format, and whose state is only in its logs:
// `node write-first-format.mjs COMMAND DIRECTORY`. Prints the group's formats, and the results of its writes.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const REPLICAS = { r1: '127.0.0.1:7301', r2: '127.0.0.1:7311', r3: '127.0.0.1:7411' }
const DAY_MS = 86_400_000

const [command, into] = process.argv.slice(2)
const start = (id, ...flags) =>
  spawn(process.execPath, [command, 'server', ...flags, '--id', id, '--data', join(into, id)], { stdio: 'ignore' })
const servers = [
  start('c1', 'configsvc', '--listen', CONFIG, '--peers', `c1=${CONFIG}`),
  ...Object.entries(REPLICAS).map(([id, at]) => start(id, 'replica', '--listen', at, '--config', `c1=${CONFIG}`)),
]
process.on('exit', () => servers.forEach((server) => server.kill('SIGKILL')))
const status = () => JSON.parse(execFileSync(process.execPath, [command, 'status', '-o', 'json', '--config', CONFIG]))
const db = await connect([CONFIG], { timeout: '60s' })
const draft = (await db.kv.put('plan', 'draft')).version
while (status().members.length < 3) await sleep(500)
await db.kv.condPut('plan', 'draft', 'final')
await db.kv.put('lasting', 'ten years', { ttl: 3_650 * DAY_MS })
await db.kv.put('bound', 'to a session', { session: await db.session({ ttl: DAY_MS }) })
const paid = (await db.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7', idempotencyTtl: 3_650 * DAY_MS }))
  .version
const { token } = await db.lock('orders', { ttl: DAY_MS })
const formats = Object.keys(status().downgrade.formats)
await sleep(3_000)
await Promise.all(servers.map((server) => (server.kill('SIGKILL'), once(server, 'close'))))
console.log(JSON.stringify({ formats, draft, paid, token }))
process.exit()
