// The header `grpc-timeout`, from clients that do not cancel a call themselves when its deadline passes.
import { once } from 'node:events'
import { connect } from 'node:http2'
import { startEmbedded } from '@coppice/embedded'
import { afterAll, expect, test } from 'vitest'

const cluster = await startEmbedded({ listen: true })
const db = await cluster.connect()
const { members, servers } = db.clerk.configuration!
const url = `http://${servers.find(({ id }) => id === members[0])!.address}`
const session = connect(url)
afterAll(() => {
  session.destroy()
  return cluster.close()
})

/** Sends a message whose only field is the string `name`, and returns the status. */
async function grpc(path: string, name: string, timeout: string): Promise<string> {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', 'grpc-timeout': timeout }
  const stream = session.request(headers)
  const status: Record<string, string> = {}
  for (const event of ['response', 'trailers']) stream.on(event, (fields) => Object.assign(status, fields))
  stream.end(Uint8Array.of(0, 0, 0, 0, 2 + name.length, 10, name.length, ...Buffer.from(name)))
  await once(stream.resume(), 'close')
  return `${status['grpc-status']} ${status['grpc-message'] ?? ''}`
}

async function json(path: string, request: object, timeout: string) {
  const options = { method: 'POST', body: JSON.stringify(request), headers: { 'grpc-timeout': timeout } }
  const response = await fetch(`${url}/v3${path}`, options)
  return { status: response.status, ...((await response.json()) as object) }
}

const EXCEEDED = '4 context deadline exceeded'

test('a waiter for a lock leaves the queue at its deadline', async () => {
  expect(await grpc('/v3lockpb.Lock/Lock', 'job', '99999999H')).toBe('0 ')
  expect(await grpc('/v3lockpb.Lock/Lock', 'job', '200m')).toBe(EXCEEDED)
  expect(await json('/lock/lock', { name: btoa('job') }, '200000u')).toMatchObject({ status: 504, code: 4 })
  expect(await json('/kv/range', { key: btoa('job/'), range_end: btoa('job0') }, '1M')).toMatchObject({ count: '1' })
})

test('a watch ends at its deadline', async () => {
  expect(await grpc('/etcdserverpb.Watch/Watch', '', '100m')).toBe(EXCEEDED)
})

test.each(['5', '-1S', '1.5S', '123456789m', '1d'])('the timeout %s is refused', async (timeout) => {
  expect(await grpc('/etcdserverpb.KV/Range', 'a', timeout)).toMatch(/^13 malformed grpc-timeout/)
})
