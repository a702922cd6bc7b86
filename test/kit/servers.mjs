// Starts the servers that the etcd checks run against: etcd from PATH, and Coppice as separate processes.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { supervise } from './command.mjs'
import { Host } from './host.ts'
import { freeAddress, until } from './index.mjs'

/** The deadline for a wait that includes a start or a failover on a busy host, in ms. */
export const PATIENCE_MS = 120_000

export function isInstalled(program) {
  return spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0
}

/** The reason for skipping a test that needs `findEtcd35`. */
export const NO_ETCD_35 = 'etcd 3.5 is not installed; .ci/install takes it from Debian trixie'

/** Returns the program of etcd 3.5: the one that .ci/install has unpacked, or else the one on the PATH. */
export function findEtcd35() {
  return [join(tmpdir(), 'coppice-ops-tools', 'bin', 'etcd-3.5'), 'etcd'].find((program) =>
    spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout?.includes('Version: 3.5.'),
  )
}

/** Runs a program, and returns its standard output. Rejects with its standard error if it fails. */
export async function run(program, args, options = {}) {
  const running = promisify(execFile)(program, args, { maxBuffer: 2 ** 28, ...options })
  running.child.stdin.on('error', () => undefined).end(options.input)
  return (await running).stdout
}

export async function stop(child, signal = 'SIGTERM') {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill(signal)
  await once(child, 'exit')
}

/** With `ca`, the request uses TLS. */
async function isHealthy(address, ca) {
  const url = `${ca ? 'https' : 'http'}://${address}/health`
  const [response] = await once((ca ? https : http).get(url, { ca, agent: false }), 'response')
  return response.resume().statusCode === 200
}

async function untilHealthy(addresses, ca) {
  for (const address of addresses) await until(`healthy ${address}`, () => isHealthy(address, ca), PATIENCE_MS)
}

/**
 * Starts an etcd cluster on loopback. `addresses` are those of its client ports. With `tls`, those ports serve TLS with a
 * self-signed certificate.
 * @param {{ tls?: boolean, peerTls?: boolean, flags?: object, program?: string | undefined } & import('./cluster.ts').Placement} [options]
 */
export async function startEtcd(members = 1, options = {}) {
  const { tls = false, peerTls = false, parent = tmpdir(), forward, detached = false, program = 'etcd' } = options
  const dir = mkdtempSync(join(parent, 'etcd-'))
  const all = []
  for (let i = 0; i < members; i++)
    all.push({ name: `e${i}`, client: await freeAddress(), peer: await freeAddress(), health: await freeAddress() })
  for (const member of all) member.inner = forward ? await freeAddress() : member.peer
  const peerScheme = peerTls ? 'https' : 'http'
  const start = ({ name, client, peer, inner, health }, more = {}) => {
    const flags = {
      name,
      'data-dir': join(dir, name),
      'listen-client-urls': `${tls ? 'https' : 'http'}://${client}`,
      'advertise-client-urls': `${tls ? 'https' : 'http'}://${client}`,
      'auto-tls': tls,
      'peer-auto-tls': peerTls,
      'bcrypt-cost': 4,
      'quota-backend-bytes': 8 * 2 ** 30,
      'listen-metrics-urls': `http://${health}`,
      'listen-peer-urls': `${peerScheme}://${inner}`,
      'initial-advertise-peer-urls': `${peerScheme}://${peer}`,
      'initial-cluster': all.map((each) => `${each.name}=${peerScheme}://${each.peer}`).join(),
    }
    const args = Object.entries({ ...flags, ...options.flags, ...more }).map(([flag, value]) => `--${flag}=${value}`)
    const child = spawn(program, args, { stdio: 'ignore', detached })
    void supervise(child)
    return child
  }
  const children = all.map((member) => start(member))
  const close = async () => {
    await Promise.all(children.map((child) => stop(child, 'SIGKILL')))
    rmSync(dir, { recursive: true, force: true })
  }
  for (const [i, { peer, inner }] of all.entries()) await forward?.(peer, inner, children[i].pid)
  await closingOnError(close, () => untilHealthy(all.map(({ health }) => health)))
  return {
    addresses: all.map(({ client }) => client),
    pids: () => children.map(({ pid }) => pid),
    metrics: async (member) => (await fetch(`http://${all[member].health}/metrics`)).text(),
    dir,
    kill: (member) => stop(children[member], 'SIGKILL'),
    start: (member, flags) => void (children[member] = start(all[member], flags)),
    async restart(member, signal) {
      await stop(children[member], signal)
      children[member] = start(all[member])
      await untilHealthy([all[member].health])
    },
    close,
  }
}

/**
 * Starts `coppice dev` with three members, and `spares` further replicas.
 * `tls`: secures the cluster, and creates a client certificate whose files are in `certificate`.
 * `port`: the replicas listen from port + 11 on. The default takes free ports.
 * `bin`: the script of the coppice command.
 * `settings`: environment variables for the servers.
 * `restartAfter`: the delay before a killed server is restarted.
 * `flags`: further flags of `coppice dev`.
 * @param {{ tls?: boolean, port?: number, spares?: number, bin?: string, settings?: NodeJS.ProcessEnv,
 *   restartAfter?: string, flags?: string[], parent?: string, detached?: boolean }} [options]
 */
export async function startCoppice({
  tls = false,
  port = 0,
  spares = 0,
  bin,
  settings = {},
  restartAfter = '1s',
  flags = [],
  parent = tmpdir(),
  detached = false,
} = {}) {
  const dir = mkdtempSync(join(parent, 'coppice-dev-'))
  const dev = Host.dev(join(dir, 'data'), bin)
  dev.detached = detached
  const close = async () => {
    await dev.remove()
    rmSync(dir, { recursive: true })
  }
  const command = (...args) => dev.succeed('--timeout', '60s', ...args)
  const start = (ms) =>
    dev.start(['--port', String(port), '--spares', String(spares), '--restart-after', restartAfter, ...flags], {
      env: settings,
      timeoutMs: ms,
    })
  return closingOnError(close, async () => {
    await start()
    let certificate
    if (tls) {
      await command('secure')
      await command('secure', '--enforce', '--force')
      const scopes = ['--scope', 'read,write,lock', '--certificate', join(dir, 'client')]
      certificate = JSON.parse(await command('token', 'create', 'checks', ...scopes, '-o', 'json'))
    }
    const addresses = dev.clusterJson.replicas.map(({ address }) => address)
    /** A group that has lost two of its three replicas stops, so the previous victim must be back first. */
    const killPrimary = async () => {
      await untilHealthy(addresses, certificate && readFileSync(certificate.caFile))
      await command('chaos', 'kill', 'primary')
    }
    const pids = () => dev.servers.map(({ pid }) => pid)
    return { dev, dir, addresses, pids, certificate, command, killPrimary, start, close }
  })
}

export async function closingOnError(close, work) {
  try {
    return await work()
  } catch (error) {
    await close()
    throw error
  }
}
