// The drill's hosts. Each address is a network namespace, attached to a bridge in the drill's own namespace.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { askHttp, Credentials, secureConnect } from '@coppice/runtime'
import { adminOf, readMachine } from '@coppice/server/internal/host'
import { until } from '../kit/index.mjs'
import { build } from '../../scripts/build.mjs'

const here = (path) => fileURLToPath(new URL(path, import.meta.url))
const COMMAND = await build()
const START_TIMEOUT_MS = 300_000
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

const running = new Set()
process.once('exit', () => running.forEach((host) => host.kill()))

/** Puts the command `coppice` into `dir`, and returns a PATH that has it. */
export function installCommand(dir) {
  writeFileSync(join(dir, 'coppice'), `#!/bin/sh\nexec '${process.execPath}' '${COMMAND}' "$@"\n`, { mode: 0o755 })
  return `${dir}${delimiter}${process.env.PATH}`
}

/** A disk at an address. The host's commands see that disk as /var/lib/coppice. */
export class Host {
  /** The tail of the stderr output of this host's commands. */
  log = ''
  #env
  #cwd
  #logFile
  #admin
  #child
  #exited = Promise.resolve(0)

  /**
   * All hosts work in `parentDir`, which stands in for copying files between them. All hosts that ever had this address
   * append their stderr output to one file in `logDir`.
   */
  constructor(place, parentDir, logDir, env) {
    this.place = place
    this.#cwd = parentDir
    this.#logFile = join(logDir, `${place.address}.log`)
    this.dataDir = mkdtempSync(join(parentDir, 'host-'))
    const inherited = Object.entries(process.env).filter(([name]) => !/^(COPPICE|AWS)_/.test(name))
    this.#env = { ...Object.fromEntries(inherited), ...env }
  }

  /** Runs a line of a shell script to its end, and returns its output. */
  async run(line, env = {}) {
    const { output, exited } = this.#spawn(line, env)
    const code = await exited
    if (code !== 0) throw this.#failure(line, code)
    return output()
  }

  /** Runs the coppice command on this host's data, and returns its JSON output. */
  async coppice(args) {
    return JSON.parse(await this.run(`coppice ${args} --data /var/lib/coppice -o json`))
  }

  /** Starts a line that runs the servers. Resolves with its first output, or rejects if it exits before. */
  async start(line, env = {}) {
    const file = /> (\S+)$/.exec(line)?.[1]
    const path = file && join(this.#cwd, file)
    if (path) rmSync(path, { force: true })
    const { child, output, exited } = this.#spawn(line, env)
    this.#child = child
    this.#exited = exited
    running.add(this)
    const printed = () => (path && existsSync(path) ? readFileSync(path, 'utf8') : output())
    let code
    void exited.then((ending) => (code = ending))
    await until(`output of "${line}"`, () => printed().includes('\n') || code !== undefined, START_TIMEOUT_MS)
    if (!printed().includes('\n')) throw this.#failure(line, code)
    return printed()
  }

  /**
   * The number of config servers and, once `main` is complete, the config leader's statistics of each group. Polling
   * with the command, or with new TLS connections, would take CPU time from the recovery that is being timed.
   */
  async redundancy() {
    const machine = readMachine(this.dataDir)
    this.#admin ??= await adminOf(this.dataDir, machine)
    const { leader, state } = await this.#admin.getGroup()
    const configServers = state.configServers.length
    if (configServers < 3 || state.members.length < 3) return { configServers, members: state.members }
    const credentials = Credentials.open(join(this.dataDir, machine.replica.id))
    const connect = (address) => secureConnect(address, { credentials })
    const { address } = state.configServers.find(({ id }) => id === leader)
    const { body } = await askHttp(address, '/stats', connect, { withinMs: 10_000 })
    return { configServers, groups: JSON.parse(body).config.groups }
  }

  /** Resolves with the exit code of the command that was started last. */
  get exited() {
    return this.#exited
  }

  /** Stops the servers as systemd does. */
  async stop() {
    this.#disconnect()
    this.#child.kill('SIGTERM')
    await this.#exited
  }

  /** Cuts the power: no server gets the chance to hand over. */
  kill() {
    running.delete(this)
    this.#disconnect()
    if (this.#child === undefined) return
    const { pid, exitCode, signalCode } = this.#child
    if (exitCode !== null || signalCode !== null) return
    this.#child.kill('SIGSTOP')
    const servers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
    for (const server of servers) process.kill(Number(server), 'SIGKILL')
    this.#child.kill('SIGKILL')
  }

  async destroy() {
    this.kill()
    await this.#exited
    rmSync(this.dataDir, { recursive: true, force: true })
  }

  #disconnect() {
    this.#admin?.close()
    this.#admin = undefined
  }

  #spawn(line, env) {
    const mount = 'mount -t tmpfs none /var/lib && mkdir /var/lib/coppice && mount --bind "$1" /var/lib/coppice'
    const shell = ['unshare', '--mount', 'sh', '-c', `${mount} && exec ${line}`, 'sh', this.dataDir]
    const options = { cwd: this.#cwd, env: { ...this.#env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] }
    const child = spawn('nsenter', [...this.place.enter, ...shell], options)
    let out = ''
    child.stdout.on('data', (data) => (out += data))
    child.stderr.on('data', (data) => {
      this.log = (this.log + data).slice(-6_000)
      appendFileSync(this.#logFile, data)
    })
    return { child, output: () => out, exited: once(child, 'close').then(([code]) => code) }
  }

  #failure(line, code) {
    return new Error(`"${line}" on ${this.place.address} exited with ${code}:\n${this.log}`)
  }
}
