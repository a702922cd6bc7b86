// A link on which one frame needs longer than the timeout for a silent link (PROTOCOL 5, R6).
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { secureDial, wsDialer } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { afterAll, test } from 'vitest'
import { TestCa } from '../../support/tls-kit.ts'
import { startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'

afterAll(stopAllWires)

/** Forwards one connection to `address`. After `throttle`, it passes 2,000 bytes a second to the server. */
async function thinProxy(address: string) {
  let step = Infinity
  const proxy = createServer((client) => {
    proxy.close()
    const server = connect(Number(address.split(':')[1]), '127.0.0.1')
    let held = Buffer.alloc(0)
    const timer = setInterval(() => {
      server.write(held.subarray(0, step))
      held = held.subarray(step)
    }, 50)
    client.on('data', (bytes: Buffer) => (held = Buffer.concat([held, bytes])))
    server.pipe(client)
    const end = (): void => {
      clearInterval(timer)
      for (const socket of [client, server]) socket.destroy()
    }
    for (const socket of [client, server]) socket.on('error', end).on('close', end)
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  return { address: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, throttle: () => (step = 100) }
}

test.concurrent.for(['TCP', 'TLS'])(
  'a request that trickles in over %s arrives, and its sender sees progress',
  async (kind, { expect }) => {
    const ca = kind === 'TLS' ? await TestCa.create() : undefined
    const server = await startReplicaWire(
      'a',
      ca && { transport: secureTransport(await ca.credentials('one/replica/a')) },
    )
    const proxy = await thinProxy(server.address)
    const dial = ca && secureDial({ ca: ca.pem })
    const link = wsDialer({ linkKind: 'client-replica', clusterId: () => 'cluster-a', dial }).dial(proxy.address)
    await new Promise<void>((resolve) => (link.onOpen = resolve))
    const closed = new Promise((resolve) => (link.onClose = resolve))
    proxy.throttle()
    const buffer = Buffer.alloc(9_000)
    buffer.writeUInt32LE(buffer.length - 4)
    const ops = { buffer, start: 0, end: buffer.length }
    link.send({ kind: 'requests', clerkId: 1, firstRequestId: 1, firstIncomplete: 1, count: 1, ops })
    expect(await Promise.race([server.clients.next(), closed])).toMatchObject({ message: { kind: 'requests' } })
    expect(link.progress).toBeGreaterThan(0)
    link.close()
  },
)
