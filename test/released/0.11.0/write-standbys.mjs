// Writes a placement with both kinds of standby, a host that has joined as a standby, and a demoted host.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const REPLICAS = { r1: '127.0.0.1:7301', r2: '127.0.0.1:7311', r3: '127.0.0.1:7411', r4: '127.0.0.1:7421' }

/** Leaves c1 and r1 to r4 in `into`. The members are r2 and r3, r1 may step in, and r4 never does. */
export async function writePlacement(command, into) {
  const start = (id, ...flags) =>
    spawn(process.execPath, [command, 'server', ...flags, '--id', id, '--data', join(into, id)], { stdio: 'ignore' })
  const servers = [
    start('c1', 'configsvc', '--listen', CONFIG, '--peers', `c1=${CONFIG}`),
    ...Object.entries(REPLICAS).map(([id, address]) =>
      start(id, 'replica', '--listen', address, '--config', `c1=${CONFIG}`, ...(id === 'r4' ? ['--standby'] : [])),
    ),
  ]
  process.on('exit', () => servers.forEach((server) => server.kill('SIGKILL')))
  const coppice = (...args) => execFileSync(process.execPath, [command, ...args, '--config', CONFIG])
  const db = await connect([CONFIG], { timeout: '60s' })
  await db.kv.put('before', 'on three members')
  while (JSON.parse(coppice('status', '-o', 'json')).members.length < 3) await sleep(500)
  coppice('reconfigure', '--to', 'r2,r3', '--standby', 'r1')
  await db.kv.put('after', 'on two members')
  await db.close()
  for (const id of ['r1', 'r4']) {
    const reader = await connect([CONFIG], { standby: REPLICAS[id], timeout: '60s' })
    while ((await reader.kv.get('after', { consistency: 'stale' })) === undefined) await sleep(100)
    await reader.close()
  }
  await sleep(3_000)
  await Promise.all(servers.map((server) => (server.kill('SIGKILL'), once(server, 'close'))))
}

/** Leaves the hosts `home` and `far` in `into`. The far one has joined as a standby. */
export async function writeSites(command, into, change = async () => undefined) {
  const argsOf = (site, args) => [command, ...args, '--data', join(into, site)]
  const hosts = []
  async function start(site, args, input) {
    hosts.push(spawn(process.execPath, argsOf(site, args), { stdio: ['pipe', 'pipe', 'inherit'] }))
    hosts.at(-1).stdin.end(input)
    return (await once(createInterface({ input: hosts.at(-1).stdout }), 'line'))[0]
  }
  process.on('exit', () => hosts.forEach((host) => host.kill('SIGKILL')))
  const lines = JSON.parse(await start('home', ['init', '--listen', CONFIG, '-o', 'json']))
  await start('far', ['join', '--standby', '--listen', REPLICAS.r1], `${lines.join}\n`)
  execFileSync(process.execPath, argsOf('home', ['kv', 'put', 'greeting', 'hello']))
  const read = argsOf('far', ['kv', 'get', 'greeting', '--stale'])
  while (!spawnSync(process.execPath, read).stdout.includes('hello')) await sleep(500)
  await change((...args) => execFileSync(process.execPath, argsOf('home', args)))
  await sleep(3_000)
  for (const host of hosts.toReversed()) await (host.kill('SIGTERM'), once(host, 'close'))
}

/** Leaves the hosts `home` and `far` in `into`, after a planned move to the far one. */
export function writeMoved(command, into) {
  return writeSites(command, into, async (coppice) => {
    coppice('host', 'promote', 'r2')
    coppice('host', 'demote', 'r1')
    coppice('kv', 'put', 'moved', 'to the far host')
  })
}
