// The tunnels between servers, over real TLS connections.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import type { Channel } from '@coppice/runtime'
import { plainTransport, secureTransport } from '@coppice/runtime/server'
import { expect, onTestFinished, test } from 'vitest'
import { CHANNEL_WINDOW_BYTES } from '../../../../packages/runtime/src/network/tunnel/tunnel-channel.ts'
import { dialTunnel, secureDialForCallers } from '../../../../packages/runtime/src/network/websocket/secure-dial.ts'
import { dialWs } from '../../../../packages/runtime/src/network/websocket/ws-channel.ts'
import { until } from '../../../kit/index.mjs'
import { TestCa } from '../../support/tls-kit.ts'

const PATIENCE = { timeout: 30_000 }

function observed(channel: Channel, from = '') {
  const end = { channel, from, isOpen: false, isRefused: false, frames: [] as number[], reason: undefined as unknown }
  channel.owner = {
    onOpen: () => Object.assign(end, { isOpen: true }),
    onFrame: (frame) => end.frames.push(frame.at(-1)!),
    onDrain: () => undefined,
    onError: (_, isRefused) => Object.assign(end, { isRefused }),
    onClose: (_, reason) => Object.assign(end, { reason }),
  }
  onTestFinished(() => channel.cut())
  return end
}

async function opened(channel: Channel) {
  const end = observed(channel)
  await until('an open channel', () => end.isOpen, PATIENCE.timeout)
  return end
}

async function started() {
  const ca = await TestCa.create()
  const accepted: ReturnType<typeof observed>[] = []
  const accepting = await ca.credentials('test/replica/r1')
  const server = secureTransport(accepting)
  const listener = await server.listen('127.0.0.1:0', (channel, from) => accepted.push(observed(channel, from)))
  onTestFinished(() => listener.close())
  const credentials = await ca.credentials('test/replica/r2')
  return {
    ca,
    accepting,
    accepted,
    listener,
    address: listener.address,
    credentials,
    dials: secureTransport(credentials),
  }
}

test('all channels to a server share a connection, and only those that ask for it present the certificate', async () => {
  const { accepted, address, dials, listener } = await started()
  const ends = await Promise.all([dials.dialForCallers!(address), dials.dialAsServer!(address)].map(opened))
  ends.push(await opened(dials.dialForCallers!(address)))
  ends.forEach(({ channel }, i) => channel.send(Uint8Array.of(i)))
  ends[0]!.channel.close(1000, 'done')
  await expect.poll(() => accepted.map(({ frames }) => frames), PATIENCE).toEqual([[0], [1], [2]])
  expect(new Set(accepted.map(({ from }) => from)).size).toBe(1)
  expect(accepted.map(({ channel }) => channel.peer?.id)).toEqual([undefined, 'r2', undefined])
  expect(accepted.map(({ reason }) => reason)).toEqual(['done', undefined, undefined])
  accepted[1]!.channel.send(Uint8Array.of(7))
  await listener.close()
  await expect.poll(() => ends[1], PATIENCE).toMatchObject({ frames: [7], reason: 'the server is stopping' })
})

test('a blocked channel receives one window, holds up no other channel, and then continues in order', async () => {
  const { accepted, address, dials } = await started()
  const ends = await Promise.all([1, 2].map(() => opened(dials.dialForCallers!(address))))
  await expect.poll(() => accepted.length, PATIENCE).toBe(2)
  accepted[0]!.channel.setBlocked!(true)
  const numbers = Array.from({ length: 150 }, (_, i) => i)
  for (const { channel } of ends) for (const i of numbers) channel.send(Buffer.alloc(CHANNEL_WINDOW_BYTES / 64, i))
  await expect.poll(() => accepted[1]!.frames, PATIENCE).toEqual(numbers)
  expect(accepted[0]!.frames).toHaveLength(64)
  accepted[0]!.channel.setBlocked!(false)
  await expect.poll(() => accepted[0]!.frames, PATIENCE).toEqual(numbers)
})

test('a tunnel that has gone silent closes its channels, and the next channel gets a new one', async () => {
  const { address, dials } = await started()
  const sockets: Socket[] = []
  const proxy = createServer((client) => {
    const server = connect(Number(address.split(':')[1]), '127.0.0.1')
    for (const each of [client, server]) sockets.push(each.on('error', () => each.destroy()))
    client.pipe(server).pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => (proxy.close(), sockets.forEach((each) => each.destroy())))
  const dial = () => opened(dials.dialForCallers!(`127.0.0.1:${(proxy.address() as AddressInfo).port}`))
  const first = await dial()
  for (const each of sockets) each.unpipe()
  await expect.poll(() => first.reason, PATIENCE).toBe('nothing received for 3 s')
  await dial()
  expect(sockets).toHaveLength(4)
})

test('every waiting channel learns that the server is not trusted', async () => {
  const { dials } = await started()
  const plain = await plainTransport().listen('127.0.0.1:0', () => undefined)
  onTestFinished(() => plain.close())
  const ends = [1, 2].map(() => observed(dials.dialForCallers!(plain.address)))
  const refused = { isRefused: true, reason: expect.stringContaining('does not use TLS') }
  await expect.poll(() => ends, PATIENCE).toMatchObject([refused, refused])
})

test.each([
  ['stays open', 'both ends have', [0, 1]],
  ['closes', 'only the dialing end has', [0]],
  ['closes', 'only the accepting end has', [1]],
])('a tunnel %s when its CA is dropped and %s a certificate of the new one', async (outcome, _, renewing) => {
  const { ca, accepting, accepted, address, credentials, dials } = await started()
  const listener = await dials.listen('127.0.0.1:0', () => undefined)
  onTestFinished(() => listener.close())
  const end = await opened(dials.dialForCallers!(address))
  await expect.poll(() => accepted.length, PATIENCE).toBe(1)
  const exchange = async (byte: number) => {
    const both = [end, accepted[0]!]
    for (const { channel } of both) channel.send(Uint8Array.of(byte))
    await until('an outcome', () => both.every(({ frames, reason }) => frames.includes(byte) || reason !== undefined))
    return end.reason === undefined ? 'stays open' : 'closes'
  }
  const next = await TestCa.create('next')
  const servers = [credentials, accepting]
  for (const [i, server] of servers.entries()) {
    const issued = await (renewing.includes(i) ? next : ca).issue(`test/replica/${server.name.id}`)
    server.replace({ ...issued, roots: `${ca.pem}\n${next.pem}\n` })
  }
  expect(await exchange(1)).toBe('stays open')
  for (const i of renewing) servers[i]!.replace({ roots: next.pem })
  expect(await exchange(2)).toBe(outcome)
})

test.each([
  ['r2', 'its key has not signed for this connection'],
  ['r3', 'it does not name the server of this connection'],
])('a renewed certificate of %s without a signature closes the tunnel of r2', async (id, reason) => {
  const { ca, address, credentials } = await started()
  const end = await opened(dialTunnel(credentials, address, () => undefined))
  const { chain } = await ca.issue(`test/replica/${id}`)
  end.channel.send(Buffer.concat([Buffer.from(`AAAA\n${chain}`), Buffer.of(0, 0, 0, 0, 9)]))
  await expect.poll(() => end.reason, PATIENCE).toContain(reason)
})

test('a client certificate opens no tunnel', async () => {
  const { ca, accepted, address } = await started()
  await opened(dialTunnel(await ca.credentials('test/client/shop'), address, () => undefined))
  expect(accepted.map(({ channel }) => [channel.isTunnel, channel.isFromServer])).toEqual([[false, false]])
})

test.each([
  [[1], 'the frame names no channel'],
  [[1, 0, 0, 0, 99], 'unknown kind 99'],
  [[0, 0, 0, 0, 8], 'the echo answers no probe'],
  [[1, 0, 0, 0, 1], 'channel 1 cannot be opened'],
])('the frame %j, sent twice, closes its tunnel', async (bytes, reason) => {
  const { address, credentials } = await started()
  const end = await opened(dialTunnel(credentials, address, () => undefined))
  for (let i = 0; i < 2; i++) end.channel.send(Uint8Array.from(bytes))
  await expect.poll(() => end.reason, PATIENCE).toBe(`bad frame: ${reason}`)
})

test("a gateway's input does not take turns with that of single clients, with or without TLS", async () => {
  const { accepted, address, credentials, dials } = await started()
  const plain = plainTransport()
  const listener = await plain.listen('127.0.0.1:0', (channel) => accepted.push(observed(channel)))
  onTestFinished(() => listener.close())
  /** Sends two frames in one write. The first uses up the clients' time of its turn. */
  const isPaced = async (dialed: Channel): Promise<boolean> => {
    await opened(dialed)
    const end = await until('the accepted channel', () => accepted.pop(), PATIENCE.timeout)
    let hasYielded = false
    return new Promise((resolve) => {
      end.channel.owner.onFrame = (frame) => {
        if (frame.at(-1) === 2) return resolve(hasYielded)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
        queueMicrotask(() => (hasYielded = true))
      }
      dialed.cork()
      for (const number of [1, 2]) dialed.send(Uint8Array.of(number))
      dialed.uncork()
    })
  }
  expect({
    gateway: await isPaced(plain.dialForCallers!(listener.address)),
    tunnel: await isPaced(dials.dialForCallers!(address)),
    client: await isPaced(dialWs(listener.address)),
    withoutCertificate: await isPaced(secureDialForCallers(credentials)(address, '/?server')),
  }).toEqual({ gateway: false, tunnel: false, client: true, withoutCertificate: true })
})

test('while a cluster is being secured, only the dial that needs TLS refuses a server without it', async () => {
  const ca = await TestCa.create()
  const dials = secureTransport(await ca.credentials('test/replica/r1', 'both'))
  const listener = await plainTransport().listen('127.0.0.1:0', (channel) => observed(channel))
  onTestFinished(() => listener.close())
  await opened(dials.dialAsServer!(listener.address))
  const end = observed(dials.dialWithTls!(listener.address))
  await expect.poll(() => end.reason, PATIENCE).toBeDefined()
  expect(end.isOpen).toBe(false)
})
