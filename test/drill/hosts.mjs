// The drill's hosts. Each address is a network namespace, attached to a bridge in the drill's own namespace.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { askHttp, Credentials, secureConnect } from '@coppice/runtime'
import { adminOf, readMachine } from '@coppice/server/internal/host'
import { Host } from '../kit/host.ts'
import { until } from '../kit/index.mjs'
import { build } from '../../scripts/build.mjs'

const here = (path) => fileURLToPath(new URL(path, import.meta.url))
const COMMAND = await build()
const TIMEOUT_MS = 300_000
const ip = (...args) => execFileSync('ip', args)

/** Creates the addresses 10.0.0.1 to 10.0.0.`count`. Each namespace ends with this process. */
export function createNetwork(count, s3) {
  ip('link', 'add', 'br0', 'type', 'bridge')
  ip('address', 'add', '10.0.0.254/24', 'dev', 'br0')
  ip('link', 'set', 'br0', 'up')
  return Promise.all(Array.from({ length: count }, (_, i) => createPlace(i + 1, s3)))
}

async function createPlace(number, s3) {
  const relay = [process.execPath, here('relay.mjs'), String(s3.port), s3.socket]
  const holder = spawn('unshare', ['-n', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...relay])
  await once(holder.stdout, 'data')
  const enter = ['-t', String(holder.pid), '-n']
  const address = `10.0.0.${number}`
  ip('link', 'add', `port${number}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(holder.pid))
  ip('link', 'set', `port${number}`, 'master', 'br0', 'up')
  execFileSync('nsenter', [...enter, 'sh', '-c', `ip address add ${address}/24 dev eth0 && ip link set eth0 up`])
  return { address, enter }
}

/** Puts the command `coppice` into `dir`, and returns a PATH that has it. */
export function installCommand(dir) {
  writeFileSync(join(dir, 'coppice'), `#!/bin/sh\nexec '${process.execPath}' '${COMMAND}' "$@"\n`, { mode: 0o755 })
  return `${dir}${delimiter}${process.env.PATH}`
}

/** Runs a line of a shell script, for which the host's disk is /var/lib/coppice. It is given NODE COMMAND LINE --data DIR. */
const SHELL =
  'mount -t tmpfs none /var/lib && mkdir /var/lib/coppice && mount --bind "$5" /var/lib/coppice && eval "exec $3"'
/** The admin connection of each host that has been asked for its redundancy. */
const admins = new Map()
const running = new Set()
process.prependOnceListener('exit', () => running.forEach(cutPower))

/**
 * A new disk at an address. All hosts work in `cwd`, which stands in for copying files between them. All hosts that ever
 * had this address append their stderr output to one file in `logDir`.
 */
export function newHost({ address, enter }, cwd, logDir, env) {
  const withoutAws = Object.keys(process.env).flatMap((name) => (name.startsWith('AWS_') ? [[name, undefined]] : []))
  const host = new Host({
    id: address,
    dataDir: mkdtempSync(join(cwd, 'host-')),
    prefix: ['nsenter', ...enter, 'unshare', '--mount', 'sh', '-c', SHELL, 'sh'],
    env: { ...Object.fromEntries(withoutAws), ...env },
    cwd,
  })
  host.onLine = (line) => appendFileSync(join(logDir, `${address}.log`), `${line}\n`)
  return host
}

/** Runs a line to its end, and returns its output. */
export async function run(host, line, env) {
  const { code, out, err } = await host.coppice([line], { env, timeoutMs: TIMEOUT_MS })
  if (err !== '') host.onLine(err.trimEnd())
  if (code !== 0) throw new Error(`"${line}" on ${host.id} exited with ${code}:\n${err}${host.err.slice(-6_000)}`)
  return out
}

/** Runs the coppice command on the host's data, and returns its JSON output. */
export async function coppice(host, args) {
  return JSON.parse(await run(host, `coppice ${args} --data /var/lib/coppice -o json`))
}

/** Starts a line that runs the servers. Resolves when it has printed a line, and rejects if it exits before. */
export function start(host, line, env) {
  running.add(host)
  const file = /> (\S+)$/.exec(line)?.[1]
  if (file === undefined) return host.start([line], { env, timeoutMs: TIMEOUT_MS })
  const path = join(host.cwd, file)
  rmSync(path, { force: true })
  return Promise.race([
    host.start([line], { env, timeoutMs: TIMEOUT_MS }),
    until(`output of "${line}"`, () => readFileSync(path, 'utf8').includes('\n'), TIMEOUT_MS),
  ])
}

/**
 * The number of config servers and, once `main` is complete, the config leader's statistics of each group. Polling
 * with the command, or with new TLS connections, would take CPU time from the recovery that is being timed.
 */
export async function redundancy(host) {
  const machine = readMachine(host.dataDir)
  if (!admins.has(host)) admins.set(host, await adminOf(host.dataDir, machine))
  const { leader, state } = await admins.get(host).getGroup()
  const configServers = state.configServers.length
  if (configServers < 3 || state.members.length < 3) return { configServers, members: state.members }
  const credentials = Credentials.open(join(host.dataDir, machine.replica.id))
  const connect = (address) => secureConnect(address, { credentials })
  const { address } = state.configServers.find(({ id }) => id === leader)
  const { body } = await askHttp(address, '/stats', connect, { withinMs: 10_000 })
  return { configServers, groups: JSON.parse(body).config.groups }
}

export function stop(host) {
  disconnect(host)
  return host.stop()
}

/** No server gets the chance to hand over. */
export function cutPower(host) {
  disconnect(host)
  if (!running.delete(host) || !host.isRunning) return
  host.signalAll('SIGSTOP')
  host.signalAll('SIGKILL')
}

export function destroy(host) {
  cutPower(host)
  return host.remove()
}

function disconnect(host) {
  admins.get(host)?.close()
  admins.delete(host)
}
