#!/usr/bin/env node
// Shows which writes a lock lets through when its holder stalls for longer than the lock's ttl. The same job runs on
// Redlock (three Redis servers), on the locks of etcd3 (three members) and on Coppice (three config servers, three
// replicas). One holder reads a counter, is stopped with SIGSTOP for three times the ttl, continues, and writes the
// counter plus one. Meanwhile another worker takes the lock and increments the counter. A system whose server is not
// installed is skipped.
//
//   npm run bench -- locks [-- --rounds 5] [--ttl 2]
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { isInstalled, startEtcd, stop } from '../../../test/kit/servers.mjs'
import { supervise } from '../../../test/kit/command.mjs'
import { Host } from '../../../test/kit/host.ts'
import { freePorts, pause, until } from '../../../test/kit/index.mjs'
import { installClients } from '../peers/clients.ts'

const HERE = fileURLToPath(new URL('.', import.meta.url))
/** The number of increments by the other worker while the first one is stopped. */
const OTHERS = 3

const { values: flags } = parseArgs({
  options: { rounds: { type: 'string', default: '5' }, ttl: { type: 'string', default: '2' } },
})
const rounds = Number(flags.rounds)
const ttlMs = Number(flags.ttl) * 1_000
const dir = mkdtempSync(join(tmpdir(), 'coppice-locks-'))

async function measure(name, servers) {
  const stopped = new Worker(name, servers)
  const other = new Worker(name, servers)
  await Promise.all([stopped.next('ready'), other.next('ready')])
  let acknowledged = 0
  let stale = 0
  let refused = 0
  for (let round = 1; round <= rounds; round++) {
    const late = stopped.go()
    await stopped.next('computing')
    stopped.child.kill('SIGSTOP')
    const resumeAt = performance.now() + 3 * ttlMs
    for (let i = 0; i < OTHERS; i++) if ((await other.go()).ended === 'wrote') acknowledged++
    await pause(Math.max(0, resumeAt - performance.now()))
    stopped.child.kill('SIGCONT')
    const ended = await late
    if (ended.ended === 'wrote') {
      acknowledged++
      // The other worker wrote in between, so this result was computed from a stale value.
      stale++
    } else refused++
    console.error(`${name}, round ${round}: the stopped holder ${ended.ended} ${ended.code ?? ended.value ?? ''}`)
  }
  const last = await other.go()
  const counter = last.value - 1
  await Promise.all([stopped.end(), other.end()])
  const lost = acknowledged - counter
  return [name, rounds * (OTHERS + 1), acknowledged, stale, refused, counter, lost]
}

class Worker {
  #waiting = []

  constructor(system, servers) {
    this.child = spawn(process.execPath, [join(HERE, 'worker.mjs'), system, servers, String(ttlMs)], {
      stdio: ['pipe', 'pipe', 'inherit'],
      cwd: HERE,
    })
    this.ended = supervise(this.child)
    createInterface({ input: this.child.stdout }).on('line', (line) => {
      const event = JSON.parse(line)
      const at = this.#waiting.findIndex(({ name }) => event[name] !== undefined)
      if (at >= 0) this.#waiting.splice(at, 1)[0].resolve(event)
    })
  }
  next(name) {
    return new Promise((resolve) => this.#waiting.push({ name, resolve }))
  }
  go() {
    const ended = this.next('ended')
    this.child.stdin.write('go\n')
    return ended
  }
  async end() {
    this.child.stdin.end()
    await Promise.race([this.ended, pause(5_000)])
    this.child.kill('SIGKILL')
  }
}

async function startRedis() {
  if (!isInstalled('redis-server')) return undefined
  const ports = await freePorts(3)
  const children = ports.map((port) => {
    const place = join(dir, `redis-${port}`)
    mkdirSync(place)
    const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', place, '--appendonly', 'yes']
    const child = spawn('redis-server', args, { stdio: 'ignore' })
    void supervise(child)
    return child
  })
  for (const port of ports)
    await until(`Redis on port ${port}`, async () => {
      const socket = connect(port, '127.0.0.1')
      await once(socket, 'connect')
      return socket.destroy()
    })
  return { target: ports.join(), close: () => Promise.all(children.map((child) => stop(child))) }
}

async function etcdTarget() {
  if (!isInstalled('etcd')) return undefined
  const { addresses, close } = await startEtcd(3)
  return { target: addresses.map((address) => `http://${address}`).join(), close }
}

async function coppiceTarget() {
  const dev = Host.dev(join(dir, 'coppice'))
  await dev.start(['--spares', '0'])
  return { target: dev.url, close: () => dev.remove() }
}

try {
  installClients(HERE)
  const rows = []
  for (const [name, start] of [
    ['redlock', startRedis],
    ['etcd3', etcdTarget],
    ['coppice', coppiceTarget],
  ]) {
    const servers = await start()
    if (servers === undefined) {
      console.error(`${name}: its server is not installed; left out`)
      continue
    }
    rows.push(await measure(name, servers.target).finally(servers.close))
  }
  console.log(
    `\n${rounds} rounds: a holder is stopped for ${(3 * ttlMs) / 1_000} s with a ttl of ${ttlMs / 1_000} s, another counts on\n`,
  )
  const columns = ['system', 'increments', 'acknowledged', 'stale writes let through', 'refused', 'counter', 'lost']
  console.log(`| ${columns.join(' | ')} |\n|${columns.map(() => ' --- ').join('|')}|`)
  for (const row of rows) console.log(`| ${row.join(' | ')} |`)
} finally {
  rmSync(dir, { recursive: true, force: true })
}
