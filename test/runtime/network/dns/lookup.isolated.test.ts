// Look-ups when name servers do not answer for some names. The system's resolver is a model with two threads, and
// the name server is one of this test.
import { createSocket } from 'node:dgram'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, isIP, type AddressInfo } from 'node:net'
import { plainConnect, wsDialer } from '@coppice/runtime'
import { wsTransport } from '@coppice/runtime/server'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'

const THREADS = 2
/** The look-ups that the system's resolver has been given and has not finished. */
let pending: { name: string; done: (error: Error | null, found?: dns.LookupAddress[]) => void }[]
/** While true, the system's resolver answers no name. */
let isStalled: boolean
let port: number

const isDead = (name: string) => name.startsWith('dead')
const reach = (name: string) =>
  plainConnect(`${name}:${port}`).then(
    (socket) => (socket.destroy(), 'connected'),
    (error) => error.code,
  )

function runThreads(): void {
  const next = pending.slice(0, THREADS).find(({ name }) => !isDead(name))
  if (next === undefined || isStalled) return
  pending.splice(pending.indexOf(next), 1)
  next.done(null, [{ address: '127.0.0.1', family: 4 }])
  runThreads()
}

function timeOut(): void {
  for (const { done } of pending.splice(0)) done(Object.assign(new Error('timed out'), { code: 'EAI_AGAIN' }))
}

/** Answers A queries for healthy names with 127.0.0.1, and nothing for dead ones. */
async function nameServer(isSilent = false): Promise<string> {
  const socket = createSocket('udp4', (query, from) => {
    const end = query.indexOf(0, 12) + 5
    if (isSilent || isDead(query.toString('latin1', 13))) return
    const answer = query.readUInt16BE(end - 4) === 1 ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1] : []
    const head = [query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, Math.sign(answer.length), 0, 0, 0, 0]
    socket.send(Buffer.from([...head, ...query.subarray(12, end), ...answer]), from.port, from.address)
  })
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void socket.close())
  return `127.0.0.1:${socket.address().port}`
}

beforeEach(async () => {
  const server = createServer((socket) => socket.destroy())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  port = (server.address() as AddressInfo).port
  pending = []
  isStalled = false
  vi.spyOn(dns, 'getServers').mockReturnValue([await nameServer()])
  const { lookup } = dns
  vi.spyOn(dns, 'lookup').mockImplementation(((name: string, options: never, done: never) => {
    // Node also looks up the address to which a socket binds.
    if (isIP(name) !== 0) return lookup(name, options, done)
    pending.push({ name, done })
    setImmediate(runThreads)
  }) as never)
  return async () => {
    // A look-up that waits for the shared thread begins when the one before it has ended.
    while (pending.length > 0) {
      timeOut()
      await new Promise(setImmediate)
    }
    server.close()
    vi.restoreAllMocks()
  }
})

test('a name has one look-up open, however often it is dialed', async () => {
  const dialer = wsDialer({ linkKind: 'client-config', clusterId: () => '' })
  for (let i = 0; i < 10; i++) dialer.dial(`dead-1.test:${port}`).close()
  const attempts = [reach('dead-1.test'), reach('dead-1.test')]
  expect(await reach('healthy.test')).toBe('connected')
  expect(pending.map(({ name }) => name)).toEqual(['dead-1.test'])
  timeOut()
  expect(await Promise.all(attempts)).toEqual(['EAI_AGAIN', 'EAI_AGAIN'])
})

test('a healthy name is resolved while dead names occupy every thread', async () => {
  for (const name of ['dead-2.test', 'dead-3.test', 'dead-4.test']) void reach(name)
  expect(await reach('other.test')).toBe('connected')
  expect(pending).toHaveLength(4)
})

test('names that have timed out share one thread', async () => {
  const names = ['dead-5.test', 'dead-6.test']
  const first = names.map(reach)
  // A look-up counts as timed out when it fails after more than a second.
  await new Promise((resolve) => setTimeout(resolve, 1_100))
  timeOut()
  await Promise.all(first)
  for (const name of names) void reach(name)
  expect(await reach('healthy.test')).toBe('connected')
  expect(pending.map(({ name }) => name)).toEqual(['dead-5.test'])
})

async function answer(address: string): Promise<void> {
  pending.shift()!.done(null, [{ address, family: 4 }])
  await new Promise(setImmediate)
}

test('a name keeps its last good addresses while look-ups hang or fail', async () => {
  wsTransport.prefetch!(`dead-7.test:${port}`)
  await answer('127.0.0.1')
  const failing = reach('dead-7.test')
  timeOut()
  expect(await failing).toBe('connected')
  expect(await reach('dead-7.test')).toBe('connected')
  expect(pending).toHaveLength(1)
})

test('a late answer replaces the last good addresses, and a prompt one is used at once', async () => {
  wsTransport.prefetch!(`dead-8.test:${port}`)
  await answer('127.0.0.1')
  expect(await reach('dead-8.test')).toBe('connected')
  const moved = createServer((socket) => socket.destroy())
  await once(moved.listen(port, '127.0.0.2'), 'listening')
  onTestFinished(() => void moved.close())
  const dial = async () => {
    const socket = await plainConnect(`dead-8.test:${port}`)
    onTestFinished(() => void socket.destroy())
    return socket.remoteAddress
  }
  await answer('127.0.0.2')
  expect(await dial()).toBe('127.0.0.2')
  await answer('127.0.0.2')
  const dialing = dial()
  await answer('127.0.0.1')
  expect(await dialing).toBe('127.0.0.1')
})

test('new names are resolved while the system waits for a dead name server, and only the first takes a thread', async () => {
  vi.mocked(dns.getServers).mockReturnValue([await nameServer(true), await nameServer()])
  isStalled = true
  for (const name of ['new-1.test', 'new-2.test', 'new-3.test']) expect(await reach(name)).toBe('connected')
  expect(pending.map(({ name }) => name)).toEqual(['new-1.test'])
})

test('a host that has moved is reached when DNS returns, although the system still waits', async () => {
  isStalled = true
  wsTransport.prefetch!(`moved.test:${port}`)
  await answer('127.0.0.2')
  const former = createServer((socket) => socket.destroy())
  await once(former.listen(port, '127.0.0.2'), 'listening')
  onTestFinished(() => void former.close())
  vi.mocked(dns.getServers).mockReturnValueOnce([await nameServer(true)])
  const dial = async () => {
    const socket = await plainConnect(`moved.test:${port}`)
    onTestFinished(() => void socket.destroy())
    return socket.remoteAddress
  }
  expect(await dial()).toBe('127.0.0.2')
  await expect.poll(dial, { timeout: 20_000, interval: 200 }).toBe('127.0.0.1')
  expect(pending).toHaveLength(1)
})

test('a server resolves the name of a peer again when that peer connects, even if it has never dialed it', async () => {
  onTestFinished(stopAllWires)
  const prefetch = vi.fn()
  const a = await startReplicaWire('a', { transport: { ...wsTransport, prefetch } })
  const b = await startReplicaWire('b')
  a.wire.setAddress('b', `b.test:${port}`)
  b.wire.setAddress('a', a.address, true)
  await expect.poll(() => prefetch.mock.calls, { timeout: 20_000 }).toEqual([[`b.test:${port}`], [`b.test:${port}`]])
})
