// Connections that do not say who they are: they neither stay nor keep anybody else out.
import { once } from 'node:events'
import { connect as connectTcp, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { secureDial, wsDialer, type Dial } from '@coppice/runtime'
import { plainTransport, secureTransport, type ListenOptions } from '@coppice/runtime/server'
import { afterEach, expect, test, vi } from 'vitest'
import { accepted } from '../../../../packages/runtime/src/process/open-files.ts'
import { TestCa } from '../../support/tls-kit.ts'
import { RawClient, startReplicaWire, stopAllWires, type TestServer } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

const TLS_HELLO_BEGINS = Buffer.from([0x16, 3, 1, 0, 200, 1])
const commit = { kind: 'commit', epoch: 1, commitIndex: 1, nextIndex: 1 } as const

function connectTo(server: TestServer): Socket {
  const { hostname, port } = new URL(`http://${server.address}`)
  return connectTcp(Number(port), hostname)
    .on('error', () => undefined)
    .resume()
}

async function greeted(address: string, dial?: Dial, token = '') {
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial, token }).dial(address)
  await new Promise<void>((resolve, reject) => {
    link.onOpen = resolve
    link.onClose = (reason) => reject(new Error(reason))
  })
  return link
}

test('a silent connection is closed at every stage of its handshake', async () => {
  const credentials = await (await TestCa.create()).credentials('one/replica/a', 'both')
  const a = await startReplicaWire('a', { transport: secureTransport(credentials) })
  const plain = await startReplicaWire('b')
  const sockets = [a, a, a, plain, plain].map(connectTo)
  sockets[1]!.write(TLS_HELLO_BEGINS)
  for (const socket of [sockets[2]!, sockets[4]!]) socket.write('GET / HTTP/1.1\r\nhost: x\r\n')
  const upgraded = new RawClient(plain.address)
  await upgraded.opened
  await Promise.all([upgraded.closed, ...sockets.map((socket) => once(socket, 'close'))])
})

test('an incomplete request ends its connection', async () => {
  const credentials = await (await TestCa.create()).credentials('one/replica/a')
  const requests: ListenOptions['requests'] = (request, response) => {
    request.resume().on('end', () => response.end('got it'))
    return true
  }
  const a = await startReplicaWire('a', { transport: secureTransport(credentials, { requests }) })
  const b = await startReplicaWire('b', { transport: plainTransport({ requests }) })
  const secure = connectTls({ socket: connectTo(a), rejectUnauthorized: false })
  const answers = [secure, connectTo(b)].map(async (socket) => {
    const parts: Buffer[] = []
    socket.on('error', () => undefined).on('data', (part: Buffer) => parts.push(part))
    socket.write('POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\nnot')
    await once(socket, 'close')
    return Buffer.concat(parts).toString()
  })
  for (const answer of await Promise.all(answers)) expect(answer).not.toContain('got it')
})

test('a refused client that leaves before the response disturbs nobody', async () => {
  const credentials = await (await TestCa.create()).credentials('one/replica/a')
  const secure = await startReplicaWire('a', { transport: secureTransport(credentials) })
  const plain = await startReplicaWire('b')
  for (const server of [secure, plain]) {
    const socket = connectTo(server)
    const refused = new Promise<void>((resolve) => {
      // The server writes to its log before it answers.
      Object.assign(server.log, { push: () => resolve(void socket.resetAndDestroy()) })
    })
    socket.write('GET / HTTP/1.1\r\nhost: x\r\norigin: http://x.example\r\n')
    socket.write('connection: upgrade\r\nupgrade: websocket\r\n\r\n')
    await refused
  }
  await greeted(plain.address)
})

test('a thousand clients of one address are all served', async () => {
  const a = await startReplicaWire('a')
  const links: Awaited<ReturnType<typeof greeted>>[] = []
  while (links.length < 1_000) links.push(...(await Promise.all(Array.from({ length: 100 }, () => greeted(a.address)))))
  for (const [i, link] of links.entries()) link.send({ kind: 'status', requestId: i })
  for (let i = 0; i < links.length; i++) await a.clients.next()
  for (const link of links) link.close()
})

test('silent connections at the connection limit keep out neither servers nor clients', async () => {
  const [a, b] = [await startReplicaWire('a'), await startReplicaWire('b')]
  const limits = vi.spyOn(accepted, 'limits', 'get').mockReturnValue({ files: 100, clients: 40, all: 50 })
  try {
    const silent = Array.from({ length: 200 }, () => connectTo(a))
    await once(silent.at(-1)!, 'connect')
    const client = await greeted(a.address)
    client.send({ kind: 'status', requestId: 1 })
    expect((await a.clients.next()).message).toMatchObject({ requestId: 1 })
    b.wire.setAddress('a', a.address)
    b.wire.send('a', commit)
    expect((await a.messages.next()).message).toEqual(commit)
    for (const socket of silent) socket.destroy()
  } finally {
    limits.mockRestore()
  }
})

test('the clients of one token leave room for others', async () => {
  const ca = await TestCa.create()
  const a = await startReplicaWire('a', { transport: secureTransport(await ca.credentials('one/replica/a')) })
  const dial = secureDial({ ca: ca.pem })
  const limits = vi.spyOn(accepted, 'limits', 'get').mockReturnValue({ files: 100, clients: 8, all: 12 })
  try {
    const first = await greeted(a.address, dial, 'cop_wild')
    for (let i = 0; i < 5; i++) await greeted(a.address, dial, 'cop_wild')
    await expect(greeted(a.address, dial, 'cop_wild')).rejects.toThrow(
      'clients with this token have reached their limit of 6 connections',
    )
    await greeted(a.address, dial, 'cop_other')
    first.close()
    await a.gone.next()
    await greeted(a.address, dial, 'cop_wild')
  } finally {
    limits.mockRestore()
  }
})

test('unverified clients are evicted in favor of verified ones', async () => {
  const ca = await TestCa.create()
  const a = await startReplicaWire('a', { transport: secureTransport(await ca.credentials('one/replica/a')) })
  const dial = secureDial({ ca: ca.pem })
  const limits = vi.spyOn(accepted, 'limits', 'get').mockReturnValue({ files: 100, clients: 8, all: 12 })
  const flood = async () => {
    for (let i = 0; i < 14; i++) await greeted(a.address, dial, `cop_guess${i}`)
  }
  try {
    await flood()
    const client = await greeted(a.address, dial, 'cop_good')
    client.send({ kind: 'time', requestId: 1 })
    const { connection } = await a.clients.next()
    a.wire.reply(connection, { kind: 'timeAnswer', requestId: 1, range: null })
    await flood()
    client.send({ kind: 'time', requestId: 2 })
    expect(await a.clients.next()).toMatchObject({ connection, message: { requestId: 2 } })
  } finally {
    limits.mockRestore()
  }
})
