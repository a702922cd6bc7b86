// Keep-alives of clients that begin a call for each one, and the connections that carry them to the primary.
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect } from 'node:http2'
import { startEmbedded } from '@coppice/embedded'
import { Renewer } from '@coppice/protocol'
import { afterAll, expect, test, vi } from 'vitest'
import { Connections } from '../../../packages/etcd-api/src/store/connections.ts'

const cluster = await startEmbedded({ listen: true })
const db = await cluster.connect()
const { members, servers } = db.clerk.configuration!
const url = `http://${servers.find(({ id }) => id === members[0])!.address}`
const [session, agent] = [connect(url), new Agent({ keepAlive: true, maxSockets: 1 })]
afterAll(() => {
  session.destroy()
  agent.destroy()
  return cluster.close()
})

async function json(path: string, message: object): Promise<void> {
  const [response] = await once(
    request(`${url}/v3${path}`, { method: 'POST', agent }).end(JSON.stringify(message)),
    'response',
  )
  await once(response.resume(), 'end')
}

async function grpc(id: number): Promise<void> {
  const path = '/etcdserverpb.Lease/LeaseKeepAlive'
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
  await once(stream.end(Uint8Array.of(0, 0, 0, 0, 2, 8, id)).resume(), 'close')
}

test.each([
  ['JSON', 7, (id: number) => json('/lease/keepalive', { ID: id })],
  ['gRPC', 8, grpc],
])('a repeated keep-alive over %s may wait for others, although it is a new call', async (_, id, keepAlive) => {
  await json('/lease/grant', { ID: id, TTL: 600 })
  await keepAlive(id)
  const slackMs = vi.spyOn(Renewer.prototype, 'slackMs')
  await keepAlive(id)
  expect(slackMs.mock.results.at(-1)!.value).toBeGreaterThan(0)
  slackMs.mockRestore()
})

test('with many leases, gateways without callers connect to the members and follow a new epoch', async () => {
  const stayConnected = vi.spyOn(Connections.prototype, 'stayConnected')
  const epochs = () =>
    Promise.all(
      [...new Set(stayConnected.mock.contexts as Connections[])].map((connections) =>
        connections.use('', async ({ clerk }) => clerk.configuration!.epoch),
      ),
    )
  const grant = () => json('/lease/grant', { TTL: 600 })
  await grant()
  await expect.poll(() => stayConnected.mock.calls, { timeout: 30_000 }).toContainEqual([false])
  const [epoch, ...others] = await epochs()
  expect(others).toEqual([])
  await Promise.all(Array.from({ length: 500 }, grant))
  await expect.poll(epochs, { timeout: 30_000 }).toEqual([epoch, epoch, epoch])
  await cluster.handover(members[1]!)
  await expect.poll(async () => Math.min(...(await epochs())), { timeout: 30_000 }).toBeGreaterThan(epoch!)
  stayConnected.mockRestore()
})
