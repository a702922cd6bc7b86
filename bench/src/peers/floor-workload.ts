// The two lower bounds of floor.ts: a durable append, and a request over a WebSocket. All times are in ms.
import { once } from 'node:events'
import { fdatasyncSync, openSync, writeSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { WebSocket, WebSocketServer } from 'ws'

/** Appends and syncs records at given times, so that several processes write at once. Returns the time of each. */
export function append(file: string, bytes: number, begin: number, everyMs: number, count: number): number[] {
  const record = Buffer.alloc(bytes, 'r')
  const fd = openSync(file, 'w')
  const nobody = new Int32Array(new SharedArrayBuffer(4))
  return Array.from({ length: count }, (_, i) => {
    const waitMs = begin + i * everyMs - performance.timeOrigin - performance.now()
    // Atomics.wait is more precise than a timer, and does not spin.
    if (waitMs > 0) Atomics.wait(nobody, 0, 0, waitMs)
    const begun = performance.now()
    writeSync(fd, record)
    fdatasyncSync(fd)
    return performance.now() - begun
  })
}

/** Starts an echo server, and resolves with its port. */
export async function echo(): Promise<number> {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: false })
  server.on('connection', (socket) => socket.on('message', (data) => socket.send(data)))
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** Keeps one message in flight to an echo server. Resolves with the time of each round trip. */
export async function ping(port: number, bytes: number, ms: number): Promise<number[]> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false })
  await once(socket, 'open')
  const message = Buffer.alloc(bytes, 'm')
  const took: number[] = []
  const until = performance.now() + ms
  let sentAt = performance.now()
  return new Promise((resolve) => {
    socket.on('message', () => {
      const now = performance.now()
      took.push(now - sentAt)
      sentAt = now
      if (now < until) socket.send(message)
      else resolve(took)
    })
    socket.send(message)
  })
}
