// Hosts as network namespaces on one switch. Each has an address, and can reach only the others. It needs Linux and root.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const DELAY_LINE = fileURLToPath(new URL('delay-line.c', import.meta.url))

const ip = (...args) => execFileSync('ip', args, { stdio: 'pipe' })
const lineOf = (a, b) => `line${Math.min(a, b)}-${Math.max(a, b)}`
const nameOf = (what) => `coppice-${process.pid}-${what}`

export class Network {
  #names = []
  #mtu = []
  /** The processes that delay packets, by the name of their device. */
  #lines = new Map()
  /** The directory of their compiled program. */
  #dir

  /** Returns undefined if this system, or this user, cannot create namespaces. The MTU may be up to 9,000 bytes. */
  static create(machines, mtu = 1_500) {
    const network = new Network()
    network.#mtu = ['mtu', String(mtu)]
    try {
      network.#build(machines)
      return network
    } catch {
      network.remove()
      return undefined
    }
  }

  /** Machines are numbered from 1. */
  addressOf(machine) {
    return `10.77.0.${machine}`
  }

  /** The prefix that runs a command on a machine. */
  on(machine) {
    return ['ip', 'netns', 'exec', nameOf(machine)]
  }

  /** Routes the packets between two machines over a link with this round trip. Connections stay open. It needs `cc`. */
  async setRoundTrip(a, b, ms) {
    const device = lineOf(a, b)
    const previous = this.#lines.get(device)
    if (previous?.kill()) await once(previous, 'exit')
    const namespaces = [a, b].map((machine) => `/run/netns/${nameOf(machine)}`)
    const args = [device, ...namespaces, String(Math.round((1_000 * ms) / 2))]
    // Busy servers must not lengthen the delay.
    const line = spawn('nice', ['-n', '-10', this.#program(), ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#lines.set(device, line)
    await once(line.stdout, 'readable')
    for (const machine of [a, b]) ip('-n', nameOf(machine), 'link', 'set', device, ...this.#mtu, 'qlen', '8192', 'up')
    const route = (from, to) =>
      ip('-n', nameOf(from), 'route', 'add', this.addressOf(to), 'dev', device, 'src', this.addressOf(from))
    route(a, b)
    route(b, a)
  }

  /** Limits each direction of the link that `setRoundTrip` has last made between two machines. It needs `tc`. */
  setBandwidth(a, b, mbitPerSecond) {
    const limit = ['root', 'tbf', 'rate', `${mbitPerSecond}mbit`, 'burst', '64k', 'latency', '50ms']
    for (const machine of [a, b])
      execFileSync('tc', ['-n', nameOf(machine), 'qdisc', 'add', 'dev', lineOf(a, b), ...limit], { stdio: 'pipe' })
  }

  remove() {
    for (const line of this.#lines.values()) line.kill()
    if (this.#dir !== undefined) rmSync(this.#dir, { recursive: true, force: true })
    for (const name of this.#names.splice(0)) ip('netns', 'del', name)
  }

  #program() {
    if (this.#dir === undefined) {
      this.#dir = mkdtempSync(join(tmpdir(), 'coppice-network-'))
      execFileSync('cc', ['-O2', '-o', 'delay-line', DELAY_LINE], { cwd: this.#dir, stdio: 'pipe' })
    }
    return join(this.#dir, 'delay-line')
  }

  #build(machines) {
    const center = this.#add(nameOf('switch'))
    ip('-n', center, 'link', 'add', 'br0', 'type', 'bridge')
    ip('-n', center, 'link', 'set', 'br0', 'up')
    for (let machine = 1; machine <= machines; machine++) {
      const name = this.#add(nameOf(machine))
      ip('link', 'add', 'eth0', 'netns', name, 'type', 'veth', 'peer', 'name', `port${machine}`, 'netns', center)
      ip('-n', center, 'link', 'set', `port${machine}`, ...this.#mtu, 'master', 'br0', 'up')
      ip('-n', name, 'address', 'add', `${this.addressOf(machine)}/24`, 'dev', 'eth0')
      ip('-n', name, 'link', 'set', 'lo', 'up')
      ip('-n', name, 'link', 'set', 'eth0', ...this.#mtu, 'up')
    }
  }

  #add(name) {
    ip('netns', 'add', name)
    this.#names.push(name)
    return name
  }
}
