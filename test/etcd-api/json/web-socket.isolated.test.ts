// The streams of etcd's JSON API over a WebSocket. test/etcd-api/auth/users.isolated.test.ts has the checks of tokens.
import { startEmbedded } from '@coppice/embedded'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { findEtcd35, NO_ETCD_35, startEtcd } from '../../kit/servers.mjs'
import { b64, jsonClient } from '../../oracles/etcd/clients.mjs'
import { openJsonSocket } from '../support/json-socket-kit.ts'

const cluster = await startEmbedded({ listen: true, replicas: 1 })
const { address } = (await cluster.connect()).clerk.configuration!.servers[0]!
const client = jsonClient(address)
afterAll(() => (client.close(), cluster.close()))

const open = (path: string, options = {}) => openJsonSocket(`ws://${address}/v3${path}`, options)

/** Adds and cancels watches, and renews a lease. Returns the messages without what identifies a server or a revision. */
async function conversationWith(at: string): Promise<unknown> {
  const json = jsonClient(at)
  onTestFinished(json.close)
  const watches = await openJsonSocket(`ws://${at}/v3/watch`)
  const renewals = await openJsonSocket(`ws://${at}/v3beta/lease/keepalive`)
  await json.call('grant', { ID: 7, TTL: 600 })
  const put = (key: string, value: string) => () => json.call('put', { key: b64(key), value: b64(value) })
  const steps = [
    [watches, () => watches.send({ create_request: { key: b64('a') } })],
    [watches, put('a', 'first')],
    [watches, () => watches.send({ create_request: { key: b64('b'), prev_kv: true } })],
    [watches, put('b', 'v'.repeat(400_000))],
    [watches, () => watches.send({ cancel_request: { watch_id: 0 } })],
    [watches, () => put('a', 'unseen')().then(put('b', 'last'))],
    [watches, () => watches.send({ progress_request: {} })],
    [renewals, () => renewals.send({ ID: 7 })],
    [renewals, () => renewals.send({ ID: 8 })],
  ] as const
  const messages = []
  for (const [{ next }, step] of steps) messages.push((await Promise.all([next(), step()]))[0])
  return JSON.parse(JSON.stringify(messages, (name, value) => (/header|revision/.test(name) ? 'set' : value)))
}

test('watches and renewals over a WebSocket are answered as by etcd', async ({ skip }) => {
  const program = findEtcd35()
  skip(program === undefined, NO_ETCD_35)
  const etcd = await startEtcd(1, { program })
  onTestFinished(etcd.close)
  expect(await conversationWith(address)).toEqual(await conversationWith(etcd.addresses[0]!))
})

test('an election is observed over a WebSocket', async () => {
  const { send, next } = await open('/election/observe')
  send({ name: b64('vote') })
  await client.call('campaign', { name: b64('vote'), value: b64('me') })
  expect(await next()).toMatchObject({ result: { kv: { value: b64('me') } } })
})

test('a socket that is not read gets all its events later, each revision as one message', async () => {
  const { socket, send, next } = await open('/watch')
  send({ create_request: { key: b64('slow') } })
  await next()
  socket.pause()
  const sizes = [1, 1, 3_000_000, 200_000, 3_000_000, 200_000, 1]
  for (const size of sizes) await client.call('put', { key: b64('slow'), value: b64('v'.repeat(size)) })
  socket.resume()
  for (const size of sizes) expect(atob((await next()).result.events[0].kv.value)).toHaveLength(size)
})

test('a malformed request ends its socket with an error, and a closed socket ends its watches', async () => {
  const watchers = async () =>
    ((await (await fetch(`http://${address}/stats`)).json()) as { replica: { watchers: number } }).replica.watchers
  await expect.poll(watchers).toBe(0)
  const [wrong, leaving] = [await open('/watch'), await open('/watch')]
  for (const { send, next } of [wrong, leaving]) {
    send({ create_request: { key: b64('c') } })
    await next()
  }
  wrong.socket.send('{bad')
  expect(await wrong.next()).toMatchObject({
    error: { grpc_code: 3, message: expect.stringContaining('not valid JSON') },
  })
  await wrong.closed
  expect(await watchers()).toBeGreaterThan(0)
  leaving.socket.close()
  await expect.poll(watchers).toBe(0)
})

test('the handshake is refused for a foreign page, an unknown group and a method that is no stream', async () => {
  await expect(open('/watch', { origin: 'https://other.example' })).rejects.toThrow('403')
  await expect(open('/watch?group=other')).rejects.toThrow('404')
  await expect(open('/kv/range')).rejects.toThrow('400')
  await open('/watch', { origin: `http://${address}` })
})

test('a replica that stops tells its sockets why', async () => {
  const { send, next, closed } = await open('/watch')
  send({ create_request: { key: b64('d') } })
  await next()
  await cluster.close()
  expect(await next()).toMatchObject({ error: { grpc_code: 14, message: 'etcdserver: server stopped' } })
  expect(await closed).toBe(1001)
})
