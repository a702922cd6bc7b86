// A network with slow and lossy links, made of TCP proxies on loopback. It needs no privileges, but needs Linux's /proc
// to tell which server has opened a connection.
import { once } from 'node:events'
import { readFileSync, readdirSync, readlinkSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import type { AtEnd } from '../base/tool.ts'

/** TCP's shortest retransmission timeout. A lost packet holds up everything behind it for this many ms. */
const RETRANSMIT_MS = 200

/** Returns how long a piece of data takes between two processes, given by pid. A pid of 0 stands for the client. */
export type Delay = (a: number, b: number) => number

export function slowLink(pid: number, ms: number): Delay {
  return (a, b) => (a === pid || b === pid ? ms : 0)
}

export function lossyLink(pid: number, loss: number): Delay {
  return (a, b) => ((a === pid || b === pid) && Math.random() < loss ? RETRANSMIT_MS : 0)
}

/** Round trips between `fromMs` and `toMs`, the same for each pair of servers at all times. */
export function farApart(fromMs: number, toMs: number): Delay {
  return (a, b) => (a === 0 || b === 0 ? 0 : (fromMs + ((a * b) % (toMs - fromMs + 1))) / 2)
}

export class Network {
  delay: Delay = () => 0
  readonly #atEnd: AtEnd
  readonly #pids = new Set<number>()

  constructor(atEnd: AtEnd) {
    this.#atEnd = atEnd
  }

  /** Forwards the connections to the address `outer` to the server `pid`, which listens on `inner`. */
  async forward(outer: string, inner: string, pid: number): Promise<void> {
    this.#pids.add(pid)
    const server = createServer({ noDelay: true }, (near) => {
      const caller = this.#ownerOf(near.remotePort!)
      const far = connect({ ...endpointOf(inner), noDelay: true })
      relay(near, far, () => this.delay(caller, pid))
      relay(far, near, () => this.delay(caller, pid))
    })
    this.#atEnd(() => void server.close())
    await once(server.listen(endpointOf(outer)), 'listening')
  }

  /** The server whose socket has this local port, or 0. */
  #ownerOf(port: number): number {
    const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
    const rows = readFileSync('/proc/net/tcp', 'latin1')
      .split('\n')
      .map((row) => row.trim().split(/\s+/))
    const sockets = rows.filter((row) => row[1]?.endsWith(local)).map((row) => `socket:[${row[9]}]`)
    return [...this.#pids].find((pid) => openFilesOf(pid).some((file) => sockets.includes(file))) ?? 0
  }
}

function endpointOf(address: string): { host: string; port: number } {
  const [host, port] = address.split(':')
  return { host: host!, port: Number(port) }
}

function openFilesOf(pid: number): string[] {
  const dir = `/proc/${pid}/fd`
  return unlessGone(() => readdirSync(dir)).flatMap((fd) => unlessGone(() => [readlinkSync(`${dir}/${fd}`)]))
}

function unlessGone(read: () => string[]): string[] {
  try {
    return read()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** Passes data on in order, each piece no earlier than its delay allows. */
function relay(from: Socket, to: Socket, delayMs: () => number): void {
  let last = Promise.resolve()
  const inTurn = (act: () => void): void => {
    const ms = delayMs()
    const due = ms === 0 ? undefined : new Promise((resolve) => setTimeout(resolve, ms))
    last = last.then(() => due).then(act)
  }
  from.on('data', (data) => inTurn(() => to.write(data)))
  from.on('close', () => inTurn(() => to.destroy()))
  // A reset is part of the faults, and reaches the other end when this socket closes.
  from.on('error', () => from.destroy())
}
