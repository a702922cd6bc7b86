// The bytes that a client sends on a WebSocket without TLS.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { wsDialer } from '@coppice/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocketServer } from 'ws'

test('a handshake without TLS has no token, and is masked with a random key', async () => {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const options = { linkKind: 'client-config', role: 'client', clusterId: () => 'shop', token: 'cop_secret' } as const
  const keys = new Set<string>()
  for (let i = 0; i < 3; i++) {
    const link = wsDialer(options).dial(address, 'c1')
    const [socket, request] = await once(server, 'connection')
    const chunks: Buffer[] = []
    request.socket.prependListener('data', (chunk: Buffer) => chunks.push(Buffer.from(chunk)))
    const [hello] = await once(socket, 'message')
    const raw = Buffer.concat(chunks)
    expect([hello.includes('shop'), hello.includes('cop_secret'), raw.includes('shop')]).toEqual([true, false, false])
    keys.add(raw.subarray(-hello.length - 4, -hello.length).toString('hex'))
    link.close()
    socket.terminate()
  }
  expect(keys.size).toBe(3)
})
