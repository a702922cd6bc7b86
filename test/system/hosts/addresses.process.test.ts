// A host's addresses: it reaches its own servers whatever it advertises, and joins only if the cluster can dial it.
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createConnection, createServer, type AddressInfo } from 'node:net'
import { connect } from 'node:tls'
import { askServer } from '@coppice/server/authority'
import { parseClusterUrl } from '@coppice/clerk'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'

const hosts = [new Host(), new Host(), new Host(), new Host()] as const
const [first, second, third, fourth] = hosts
afterAll(() => Promise.all(hosts.map((host) => host.remove())))
const port = Number((await freeAddress()).split(':')[1])
const [ADVERTISED, BOUND] = ['127.0.81.1', '127.0.81.2']
// Other systems have one address on loopback.
const onLinux = test.runIf(process.platform === 'linux')
const TLS_HANDSHAKE = 0x16
let line = ''

onLinux('a host serves although its advertised address does not lead back to it', async () => {
  await first.start(['init', '--listen', `${ADVERTISED}:${port}`, '--bind', BOUND])
  expect(await first.coppice(['kv', 'put', 'a', 'b'])).toMatchObject({ code: 0 })
  expect(await first.coppice(['doctor'])).toMatchObject({
    code: 0,
    out: expect.stringMatching(/failure tolerance: 0 hosts, but the size promises 1;.*\n2 of 2 servers answered/),
  })
  const invited = await first.coppice(['invite', '--machines', '1'])
  expect(invited).toMatchObject({ code: 0 })
  line = invited.out.trim().replace(ADVERTISED, BOUND)
})

onLinux.each([undefined, 'localhost'])(
  'a local tool verifies the certificate under the name %s',
  async (servername) => {
    const ca = (await first.coppice(['certs', 'ca'])).out
    const socket = connect({ host: BOUND, port, ca, servername })
    await once(socket, 'secureConnect')
    expect(socket.authorized).toBe(true)
    socket.destroy()
  },
)

onLinux('a config server dials only for the holder of a join line, and notices another process', async () => {
  let connections = 0
  const stranger = createServer((socket) => {
    connections++
    // The config server resets the connection when it gets no TLS handshake.
    socket.on('error', () => socket.destroy())
    socket.resume().end('HTTP/1.1 200 OK\r\n\r\nhello')
  })
  await once(stranger.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void stranger.close())
  const { ca, join } = parseClusterUrl(line)
  const addresses = [`127.0.0.1:${(stranger.address() as AddressInfo).port}`]
  const ask = (secret: string) =>
    askServer(`${BOUND}:${port}`, { ca: ca! }, '/dial-back', { secret, addresses, proof: 'x' })
  expect([await ask('join-wrong'), connections]).toEqual([{ outcomes: null }, 0])
  expect([await ask(join!), connections]).toEqual([{ outcomes: ['stranger'] }, 1])
})

onLinux('a host that cannot be dialed is told the remedy, and its join line stays valid', async () => {
  const args = ['join', '--listen', `127.0.81.3:${port}`]
  await expect(second.start([...args, '--bind', '127.0.81.4'], { stdin: `${line}\n` })).rejects.toThrow(
    /cannot reach 127\.0\.81\.3:\d+ and .*: the connection is refused\. Open the TCP ports .* --bind 0\.0\.0\.0/,
  )
  await first.stop()
  await first.start(['run', '--listen', `${BOUND}:${port}`])
  expect(await second.start(args, { stdin: `${line}\n` })).toContain('joined as r2')
})

onLinux.each([
  ['nothing listens at the bound address, as in another container', '{"bind":"127.0.81.9"}', /^$/],
  ['the stored settings are damaged', '{', /warning: .*settings\.json/],
])('a command uses the advertised addresses if %s', async (_, stored, warning) => {
  writeFileSync(`${first.dataDir}/settings.json`, stored)
  expect(await first.coppice(['kv', 'get', 'a'])).toMatchObject({
    code: 0,
    out: 'b',
    err: expect.stringMatching(warning),
  })
})

onLinux('a host joins behind a forwarder that passes only TLS with its server name', async () => {
  writeFileSync(`${first.dataDir}/settings.json`, '{}')
  const own = Number((await freeAddress()).split(':')[1])
  const bound = '127.0.81.5'
  for (const each of [own, own + 10]) {
    const forwarder = createServer((socket) => {
      socket.on('error', () => socket.destroy())
      socket.once('data', (hello: Buffer) => {
        if (hello[0] !== TLS_HANDSHAKE || !hello.includes('localhost')) return void socket.destroy()
        const onward = createConnection(each, bound).on('error', () => socket.destroy())
        onward.write(hello)
        socket.pipe(onward).pipe(socket)
      })
    })
    await once(forwarder.listen(each, 'localhost'), 'listening')
    onTestFinished(() => void forwarder.close())
  }
  const { out } = await first.coppice(['invite'])
  expect(await third.start(['join', '--listen', `localhost:${own}`, '--bind', bound], { stdin: out })).toContain(
    'joined as r3',
  )
})

onLinux('a host joins behind a forwarder whose health check verifies the CA of the cluster', async () => {
  const ca = (await first.coppice(['certs', 'ca'])).out
  const [advertised, bound] = ['127.0.81.6', '127.0.81.7']
  const forwarded = new Set<number>()
  for (const each of [port, port + 10]) {
    let isHealthy = false
    const checks = setInterval(() => {
      const check = connect({ host: bound, port: each, ca }, () => ((isHealthy = true), check.end()))
      check.on('error', () => (isHealthy = false)).resume()
    }, 500)
    const forwarder = createServer((socket) => {
      socket.on('error', () => socket.destroy())
      if (!isHealthy) return void socket.destroy()
      if (!existsSync(`${fourth.dataDir}/machine.json`)) forwarded.add(each)
      socket.pipe(createConnection(each, bound).on('error', () => socket.destroy())).pipe(socket)
    })
    await once(forwarder.listen(each, advertised), 'listening')
    onTestFinished(() => (clearInterval(checks), void forwarder.close()))
  }
  const { out } = await first.coppice(['invite', '--machines', '1'])
  const args = ['join', '--listen', `${advertised}:${port}`, '--bind', bound]
  expect(await fourth.start(args, { stdin: out })).toContain('joined as r4')
  expect(forwarded).toEqual(new Set([port, port + 10]))
})
