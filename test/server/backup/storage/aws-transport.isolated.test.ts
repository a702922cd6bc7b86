// Transfers to and from other systems time out only when they make no progress.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { requestHandler } from '../../../../packages/server/src/backup/storage/aws-transport.ts'

const MiB = 1024 * 1024

test('an upload that takes five minutes succeeds, and states its length', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => {
    vi.useRealTimers()
    server.close().closeAllConnections()
  })
  const target = { protocol: 'http:', hostname: '127.0.0.1', port: (server.address() as AddressInfo).port, path: '/' }
  // The body is many times larger than the buffers of a socket.
  const body = new Uint8Array(128 * MiB)
  const handler = requestHandler(undefined, 120_000)
  const answer = handler.handle({ ...target, method: 'PUT', headers: {}, body } as Parameters<typeof handler.handle>[0])
  const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  request.on('data', ({ length }: Buffer) => vi.advanceTimersByTime((300_000 * length) / body.length))
  request.on('end', () => response.end())
  expect((await answer).response.statusCode).toBe(200)
  expect(request.headers['content-length']).toBe(String(body.length))
})
