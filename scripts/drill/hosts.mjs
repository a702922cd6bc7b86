// The drill's hosts. Each address is a network namespace, attached to a bridge in the drill's own namespace.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { askHttp, Credentials, secureConnect } from '@coppice/runtime'
import { adminOf, readMachine } from '@coppice/server/internal/host'
import { makeCommand } from '../one-package.mjs'

const here = (path) => fileURLToPath(new URL(path, import.meta.url))
const COMMAND = await makeCommand()
const ip = (...args) => execFileSync('ip', args)

/** Creates the addresses 10.77.0.1 to 10.77.0.`count`. Each namespace ends with this process. */
export function createNetwork(count, s3) {
  ip('link', 'add', 'br0', 'type', 'bridge')
  ip('address', 'add', '10.77.0.254/24', 'dev', 'br0')
  ip('link', 'set', 'br0', 'up')
  return Promise.all(Array.from({ length: count }, (_, i) => createPlace(i + 1, s3)))
}

async function createPlace(number, s3) {
  const relay = [process.execPath, here('relay.mjs'), String(s3.port), s3.socket]
  const holder = spawn('unshare', ['-n', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...relay])
  await once(holder.stdout, 'data')
  const enter = ['-t', String(holder.pid), '-n']
  const address = `10.77.0.${number}`
  ip('link', 'add', `port${number}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(holder.pid))
  ip('link', 'set', `port${number}`, 'master', 'br0', 'up')
  execFileSync('nsenter', [...enter, 'sh', '-c', `ip address add ${address}/24 dev eth0 && ip link set eth0 up`])
  return { address, enter }
}

const running = new Set()
process.once('exit', () => running.forEach((host) => host.kill()))

/** A disk at an address. */
export class Host {
  /** The tail of the stderr output of this host's commands. */
  log = ''
  #env
  #logFile
  #admin
  #child
  #exited = Promise.resolve(0)

  /** All hosts that ever had this address append their stderr output to one file in `logDir`. */
  constructor(place, parentDir, logDir, env) {
    this.place = place
    this.#logFile = join(logDir, `${place.address}.log`)
    this.dataDir = mkdtempSync(join(parentDir, 'host-'))
    const inherited = Object.entries(process.env).filter(([name]) => !/^(COPPICE|AWS)_/.test(name))
    this.#env = { ...Object.fromEntries(inherited), ...env }
  }

  /** Runs a command to its end, and returns its JSON output. */
  async coppice(...args) {
    const child = this.#spawn(args, '')
    let out = ''
    child.stdout.on('data', (data) => (out += data))
    const [code] = await once(child, 'close')
    if (code !== 0) throw this.#failure(args, code)
    return JSON.parse(out)
  }

  /** Starts a command that runs the servers. Resolves with its first JSON output, or rejects if it exits before. */
  start(args, stdin = '') {
    this.#child = this.#spawn(args, stdin)
    running.add(this)
    this.#exited = once(this.#child, 'close').then(([code]) => code)
    return new Promise((resolve, reject) => {
      createInterface({ input: this.#child.stdout }).once('line', (line) => resolve(JSON.parse(line)))
      void this.#exited.then((code) => reject(this.#failure(args, code)))
    })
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

  #spawn(args, stdin) {
    const command = [process.execPath, COMMAND, ...args, '--data', this.dataDir, '-o', 'json']
    const child = spawn('nsenter', [...this.place.enter, ...command], { env: this.#env })
    child.stderr.on('data', (data) => {
      this.log = (this.log + data).slice(-6_000)
      appendFileSync(this.#logFile, data)
    })
    child.stdin.end(stdin)
    return child
  }

  #failure(args, code) {
    const error = new Error(`"coppice ${args.join(' ')}" on ${this.place.address} exited with ${code}:\n${this.log}`)
    return Object.assign(error, { exitCode: code })
  }
}
