// A server's connections under bursts: input takes turns, large messages share a budget, and TLS handshakes are few.
import { encodeMessage, Fragmenter, MAX_OPERATION_BYTES, Writer, type Message } from '@coppice/protocol'
import { Credentials, nodeText, proxyDial, Routes, secureDial, wsDialer, type Dial } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { until } from '../../../kit/index.mjs'
import { newDataDir, TestCa } from '../../support/tls-kit.ts'
import { RawClient, startReplicaWire, stopAllWires, type TestServer } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

const status = (requestId: number): Message => ({ kind: 'status', requestId })

async function linkTo(address: string, dial?: Dial, routes?: Routes) {
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial, routes }).dial(address)
  await new Promise<void>((resolve, reject) => {
    link.onOpen = resolve
    link.onClose = (reason) => reject(new Error(reason))
  })
  return link
}

async function secureServer(): Promise<{ server: TestServer; dial: Dial; ca: TestCa }> {
  const ca = await TestCa.create()
  const transport = secureTransport(await ca.credentials('one/replica/a'))
  return { server: await startReplicaWire('a', { transport }), dial: secureDial({ ca: [ca.fingerprint] }), ca }
}

/** Makes every message of a client cost 0.1 ms. Returns the most messages that one event loop turn has handled. */
function makeExpensive({ clients: { all } }: TestServer): () => number {
  let inTurn = 0
  let most = 0
  all.push = (message) => {
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
    most = Math.max(most, inTurn)
    for (const end = performance.now() + 0.1; performance.now() < end;) continue
    return Array.prototype.push.call(all, message)
  }
  return () => most
}

test.each(['TCP', 'TLS'])('bursts over %s are handled over many turns, in order, and fairly', async (way) => {
  const { server, dial } =
    way === 'TLS' ? await secureServer() : { server: await startReplicaWire('a'), dial: undefined }
  const links = await Promise.all([0, 1, 2].map(() => linkTo(server.address, dial)))
  const mostInTurn = makeExpensive(server)
  const ids = Array.from({ length: 1_000 }, (_, i) => i)
  for (const link of links) for (const id of ids) link.send(status(id))
  const { all } = server.clients
  await until('all messages', () => all.length === 3_000)
  // A slow host handles fewer messages in a turn, never more.
  expect(mostInTurn()).toBeLessThan(250)
  const connections = new Set(all.slice(0, 1_500).map(({ connection }) => connection))
  expect(connections.size).toBe(3)
  for (const each of connections)
    expect(all.flatMap(({ connection, message }) => (connection === each ? [message] : []))).toEqual(ids.map(status))
  links[0]!.send(status(7))
  await until('a later message', () => all.length === 3_001)
  for (const link of links) link.close()
})

test('a burst with the masks of a browser is handled whole, although its client closes at once', async () => {
  const server = await startReplicaWire('a')
  const client = new RawClient(server.address)
  await client.hello()
  await client.frames.next()
  const mostInTurn = makeExpensive(server)
  const ids = Array.from({ length: 3_000 }, (_, i) => i)
  for (const id of ids) client.ws.send(encodeMessage(status(id), nodeText))
  client.ws.close()
  await server.gone.next()
  expect(server.clients.all.map(({ message }) => message)).toEqual(ids.map(status))
  expect(mostInTurn()).toBeLessThan(1_000)
})

function largeRead(bytes: number): Message {
  const w = new Writer()
  w.bytes(new Uint8Array(bytes))
  const ops = { buffer: w.view(), start: 0, end: w.length }
  return { kind: 'reads', firstReadId: 1, minEpoch: 0, minIndex: 0, stale: false, count: 1, ops }
}

/** Clients that announce the largest message, and send only its beginning and then pings. */
async function stalledSenders(server: TestServer, count: number, dial?: Dial): Promise<{ close(): void }[]> {
  const first = new Fragmenter(encodeMessage(largeRead(MAX_OPERATION_BYTES), nodeText), 1).next()
  const start = async (): Promise<{ close(): void }> => {
    const stalling: Dial = (address) => {
      const channel = dial!(address)
      const send = channel.send.bind(channel)
      channel.send = (frame) => {
        if (frame[0] === 0) send(first)
        send(frame)
      }
      return channel
    }
    const link = await linkTo(server.address, stalling)
    link.send(status(1))
    await server.clients.next()
    return link
  }
  return Promise.all(Array.from({ length: count }, start))
}

test('a large message of a client without a token waits for memory, but those of verified clients do not', async () => {
  const { server, dial } = await secureServer()
  const verified = await linkTo(server.address, dial)
  verified.send(status(1))
  const { connection } = await server.clients.next()
  server.wire.reply(connection, { kind: 'config', requestId: 1, leader: '', configuration: null })
  const [stalled] = await stalledSenders(server, 1, dial)
  const waiting = await linkTo(server.address, dial)
  waiting.send(largeRead(1_000_000))
  verified.send(largeRead(1_000_000))
  expect(await server.clients.next()).toMatchObject({ connection, message: { kind: 'reads' } })
  // The stalled sender is disconnected, because another client needs its memory.
  const arrived = await server.clients.next()
  expect(arrived.message.kind).toBe('reads')
  expect(server.gone.all.length).toBe(1)
  expect(server.log.all.map((line) => line['reason'])).toContainEqual(expect.stringContaining('arrives too slowly'))
  for (const link of [verified, waiting, stalled!]) link.close()
})

/** A proxy that counts the bytes that the server sends on each connection, and begins to forward after `delayMs`. */
async function countingProxy(target: string, delayMs = 0): Promise<{ address: string; sent: number[]; close(): void }> {
  const [host, port] = target.split(':')
  const sent: number[] = []
  const proxy = createServer((client: Socket) => {
    const at = sent.push(0) - 1
    const server = connect(Number(port), host!).on('data', (bytes) => (sent[at]! += bytes.length))
    setTimeout(() => client.pipe(server).pipe(client), delayMs)
    for (const socket of [client, server]) socket.on('error', () => socket.destroy())
  })
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
  return { address: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, sent, close: () => void proxy.close() }
}

test('later clients of a process resume the TLS session, but only if they trust the same CA', async () => {
  const { server, ca } = await secureServer()
  const proxy = await countingProxy(server.address)
  for (let i = 0; i < 3; i++) {
    const link = await linkTo(proxy.address, secureDial({ ca: [ca.fingerprint] }))
    link.close()
  }
  // The first connection only fetches the CA's certificate. The third and the fourth carry no certificates.
  const [, full, ...resumed] = proxy.sent
  expect(resumed.map((bytes) => bytes < full! - 500)).toEqual([true, true])
  const stranger = await TestCa.create('stranger')
  await expect(linkTo(proxy.address, secureDial({ ca: [stranger.fingerprint] }))).rejects.toThrow('not trusted here')
  proxy.close()
})

test('a TLS session resumes at a restarted server, but not at another one or after a change of its CAs', async () => {
  const ca = await TestCa.create()
  const issued = await ca.issue('one/replica/a')
  const visit = async (files: typeof issued, session?: Buffer) => {
    const transport = secureTransport(await Credentials.write(newDataDir(), { ...files, authMode: 'closed' }))
    const [host, port] = (await startReplicaWire('a', { transport })).address.split(':')
    const socket = connectTls({ host, port: Number(port), session, ca: ca.pem, checkServerIdentity: () => undefined })
    const [ticket] = await once(socket.resume(), session === undefined ? 'session' : 'secureConnect')
    const isResumed = socket.isSessionReused()
    socket.destroy()
    return { ticket: ticket as Buffer, isResumed }
  }
  const { ticket } = await visit(issued)
  const rotated = { ...issued, roots: issued.roots + (await TestCa.create('next')).pem }
  const visits = [issued, rotated, await ca.issue('one/replica/b')].map((files) => visit(files, ticket))
  expect((await Promise.all(visits)).map(({ isResumed }) => isResumed)).toEqual([true, false, false])
})

test('a resumed TLS session does not outlast the certificate of its client', async () => {
  const ca = await TestCa.create()
  const { address } = await startReplicaWire('a', { transport: secureTransport(await ca.credentials('one/replica/a')) })
  const [host, port] = address.split(':')
  const toMs = Date.now() + 3_000
  const { key, chain: cert } = await ca.issue('one/replica/b', { toMs })
  const options = { host, port: Number(port), key, cert, ca: ca.pem, checkServerIdentity: () => undefined }
  const first = connectTls(options)
  const [session] = await once(first.resume(), 'session')
  first.destroy()
  await until('the expiry of the certificate', () => Date.now() > toMs)
  const second = connectTls({ ...options, session })
  second.write(`GET / HTTP/1.1\r\nHost: ${address}\r\nConnection: close\r\n\r\n`)
  await once(second, 'secureConnect')
  expect(second.isSessionReused()).toBe(true)
  expect((await second.toArray()).join('')).toMatch(/the certificate of b .* expired on /)
})

test('a process makes few handshakes with one server at a time, and none for links that it has closed', async () => {
  const sockets: Socket[] = []
  const silent = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const dial = secureDial({ ca: (await TestCa.create()).pem })
  const dialer = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial })
  const links = Array.from({ length: 50 }, () => dialer.dial(address))
  await until('the first handshakes', () => sockets.length >= 8)
  for (const link of links) link.close()
  for (const socket of sockets) socket.destroy()
  const last = dialer.dial(address)
  await until('the last handshake', () => sockets.length >= 9)
  last.close()
  for (const socket of sockets) socket.destroy()
  await new Promise((resolve) => silent.close(resolve))
  expect(sockets.length).toBe(9)
})

test('links that wait behind the handshakes of their process neither time out nor try other routes', async () => {
  const { server, ca } = await secureServer()
  // With eight handshakes at a time, the last link waits for longer than the timeout of a handshake.
  const [slow, other] = [await countingProxy(server.address, 250), await countingProxy(server.address)]
  const dial = secureDial({ ca: ca.pem })
  const first = Array.from({ length: 8 }, () => linkTo(slow.address, dial))
  const later = Array.from({ length: 120 }, () => linkTo(slow.address, dial, new Routes({ entries: [other.address] })))
  for (const link of await Promise.all([...first, ...later])) link.close()
  expect([slow.sent.length, other.sent.length]).toEqual([128, 0])
  for (const proxy of [slow, other]) proxy.close()
})

/** A server without TLS, behind a proxy that terminates TLS. */
async function serverBehindProxy(): Promise<{ server: { address: string }; dial: Dial }> {
  const [ca, { address }] = [await TestCa.create(), await startReplicaWire('a')]
  const { key, chain: cert } = await ca.issue('one/replica/proxy', { ip: '127.0.0.1' })
  const proxy = createTlsServer({ key, cert }, (client) => {
    const server = connect(Number(address.split(':')[1]), '127.0.0.1')
    for (const socket of [client, server]) socket.on('error', () => socket.destroy())
    client.pipe(server).pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  return { server: { address: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }, dial: proxyDial(ca.pem) }
}

const TLS_ENDS = { 'a server': secureServer, 'a proxy': serverBehindProxy }

test.each(Object.entries(TLS_ENDS))('a TLS handshake with %s ends when its link is closed', async (_, start) => {
  const { dial } = await start()
  const silent = createServer()
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void silent.close())
  const channel = dial(`127.0.0.1:${(silent.address() as AddressInfo).port}`)
  const errors: string[] = []
  channel.owner = { onError: (reason: string) => errors.push(reason), onClose: () => undefined } as never
  const [socket] = await once(silent, 'connection')
  await once(socket, 'data')
  // Only a link has a timeout, and this channel has no link.
  await new Promise((resolve) => setTimeout(resolve, 3_200))
  expect([socket.destroyed, errors]).toEqual([false, []])
  channel.cut()
  await once(socket, 'close')
})

test.each(Object.entries(TLS_ENDS))('a patient link waits longer for the TLS handshake with %s', async (_, start) => {
  const { server, dial } = await start()
  const slow = await countingProxy(server.address, 3_500)
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial }).dial(slow.address)
  link.isPatient = () => true
  const outcome = await new Promise((resolve) => {
    link.onOpen = () => resolve('open')
    link.onClose = resolve
  })
  link.close()
  slow.close()
  expect(outcome).toBe('open')
})

test('links that wait behind the handshakes with a silent address fail together', async () => {
  const sockets: Socket[] = []
  const silent = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const dial = secureDial({ ca: (await TestCa.create()).pem })
  await Promise.all(Array.from({ length: 80 }, () => expect(linkTo(address, dial)).rejects.toThrow('within 3 s')))
  expect(sockets.length).toBeLessThan(40)
  for (const socket of sockets) socket.destroy()
  silent.close()
})
