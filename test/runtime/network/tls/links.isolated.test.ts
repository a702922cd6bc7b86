// Links by TLS: who is admitted, who is refused, and which message each end gets.
import { secureConnect, secureDial, tokenHash, wsDialer, type Credentials, type Dial } from '@coppice/runtime'
import { plainTransport, secureTransport, wsTransport } from '@coppice/runtime/server'
import { afterEach, beforeAll, expect, test } from 'vitest'
import { TestCa } from '../../support/tls-kit.ts'
import { startReplicaWire, stopAllWires, type TestServer } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

let ca: TestCa
beforeAll(async () => void (ca = await TestCa.create()))

const commit = { kind: 'commit', epoch: 1, commitIndex: 1, nextIndex: 1 } as const
const status = (requestId: number) => ({ kind: 'status', requestId }) as const

const start = (id: string, credentials: Credentials): Promise<TestServer> =>
  startReplicaWire(id, { transport: secureTransport(credentials) })

/** How a client fares: 'open', or the reason and code for which it was closed. */
async function connect(address: string, dial?: Dial, token = '') {
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial, token }).dial(address)
  const how = await new Promise<string>((resolve) => {
    link.onOpen = () => resolve('open')
    link.onClose = (reason, refusal) => resolve(`${refusal}: ${reason}`)
  })
  return { link, how }
}

async function refusalIn(server: TestServer): Promise<string> {
  for (;;) {
    const line = await server.log.next()
    if (line['event'] === 'linkRefused') return `${line['code']}: ${line['reason']}`
  }
}

/** What both say when one dials the other. */
async function refusalsBetween(dialing: TestServer, dialed: TestServer): Promise<readonly [string, string]> {
  dialing.wire.setAddress('b', dialed.address, true)
  const refusals = await Promise.all([refusalIn(dialing), refusalIn(dialed)])
  expect(dialed.messages.all).toEqual([])
  return refusals
}

test('servers of one cluster connect with TLS', async () => {
  const [a, b] = [
    await start('a', await ca.credentials('one/replica/a')),
    await start('b', await ca.credentials('one/replica/b')),
  ]
  a.wire.setAddress('b', b.address)
  a.wire.send('b', commit)
  expect((await b.messages.next()).message).toEqual(commit)
  b.wire.send('a', commit)
  expect((await a.messages.next()).message).toEqual(commit)
})

test('a server with the certificate of a client is refused', async () => {
  const a = await start('a', await ca.credentials('one/client/app'))
  const b = await start('b', await ca.credentials('one/replica/b'))
  const refusal = 'NOT_PROVED: the peer claims to be replica a but has the certificate of client app'
  expect(await refusalsBetween(a, b)).toEqual([refusal, refusal])
})

test('servers of two clusters with the same CA refuse each other', async () => {
  const a = await start('a', await ca.credentials('one/replica/a'))
  const b = await start('b', await ca.credentials('two/replica/b'))
  const [ofA, ofB] = await refusalsBetween(a, b)
  expect(ofA).toMatch(/^NOT_PROVED: b \(127.0.0.1:\d+\) has a certificate of cluster two, not of one$/)
  expect(ofB).toBe('NOT_PROVED: a (127.0.0.1) has a certificate of cluster one, not of two')
})

test('servers with different CAs refuse each other', async () => {
  const other = await TestCa.create('other')
  const a = await start('a', await ca.credentials('one/replica/a'))
  const b = await start('b', await other.credentials('one/replica/b'))
  const [ofA, ofB] = await refusalsBetween(a, b)
  expect(ofA).toContain(`is from a CA that is not trusted here (${other.fingerprint})`)
  expect(ofB).toContain(`is from a CA that is not trusted here (${ca.fingerprint})`)
})

test('an expired certificate is reported at both ends', async () => {
  const ended = { fromMs: Date.now() - 9_000_000, toMs: Date.now() - 1_000 }
  const a = await start('a', await ca.credentials('one/replica/a'))
  const b = await start('b', await ca.credentials('one/replica/b', 'closed', ended))
  const [ofA, ofB] = await refusalsBetween(a, b)
  expect(ofA).toMatch(/^NOT_PROVED: the certificate of b \(127.0.0.1:\d+\) expired on /)
  expect(ofB).toMatch(/^NOT_PROVED: the certificate of this server, b, expired on /)
  b.wire.setAddress('a', a.address, true)
  expect(await refusalIn(b)).toMatch(/^NOT_PROVED: the certificate of b \(127.0.0.1\) expired on /)
  expect(await refusalIn(a)).toMatch(/^NOT_PROVED: the certificate of b \(127.0.0.1\) expired on /)
})

test('a client with the fingerprint in its URL connects, and the server learns its token', async () => {
  const a = await start('a', await ca.credentials('one/replica/a'))
  const dial = secureDial({ ca: [ca.fingerprint.toUpperCase().replace('SHA256', 'sha256')] })
  const { link, how } = await connect(a.address, dial, 'cop_secret')
  expect(how).toBe('open')
  link.send(status(1))
  const { connection } = await a.clients.next()
  expect(a.callers.all).toEqual([
    { connection, caller: { kind: 'token', hash: tokenHash('cop_secret'), group: 'main' } },
  ])
  expect((await connect(a.address, dial)).how).toBe('open')
  expect(a.callers.all[1]).toMatchObject({ caller: { kind: 'token', hash: '' } })
})

test('a client with the credentials of a server counts as a server', async () => {
  const credentials = await ca.credentials('one/replica/a')
  const a = await start('a', credentials)
  expect((await connect(a.address, secureDial({ credentials }))).how).toBe('open')
  expect(a.callers.all).toMatchObject([{ caller: { kind: 'server' } }])
})

test('a client that trusts another CA names it, and sends nothing', async () => {
  const other = await TestCa.create('other')
  const a = await start('a', await ca.credentials('one/replica/a'))
  for (const trusted of [other.pem, [other.fingerprint]]) {
    const { how } = await connect(a.address, secureDial({ ca: trusted }), 'cop_secret')
    expect(how).toMatch(/^NOT_PROVED: the certificate of a \(127.0.0.1:\d+\) is from a CA that is not trusted here/)
    expect(how).toContain(ca.fingerprint)
    await expect(secureConnect(a.address, { ca: trusted })).rejects.toThrow('from a CA that is not trusted')
  }
  expect(a.callers.all).toEqual([])
})

test('a client refuses a server that has the certificate of a client', async () => {
  const a = await start('a', await ca.credentials('one/client/a'))
  const { how } = await connect(a.address, secureDial({ ca: ca.pem }), 'cop_secret')
  expect(how).toBe(`NOT_PROVED: ${a.address} has the certificate of client a, not of a server`)
  expect(a.callers.all).toEqual([])
})

test('a plain client of a secured cluster is told what it lacks', async () => {
  const a = await start('a', await ca.credentials('one/replica/a'))
  const { how } = await connect(a.address)
  expect(how).toMatch(/^NOT_PROVED: this cluster is secured and accepts TLS only: connect with its URL/)
  expect(await refusalIn(a)).toBe(how)
})

test('a TLS client is told that its server is not secured', async () => {
  const a = await startReplicaWire('a')
  const { how } = await connect(a.address, secureDial({ ca: ca.pem }))
  expect(how).toBe(`NOT_PROVED: ${a.address} does not use TLS: omit the "ca" option, or secure the cluster`)
})

test('the permissive mode admits everybody and counts what they lack, until authentication is enforced', async () => {
  const credentials = await ca.credentials('one/replica/a', 'both')
  const a = await start('a', credentials)
  const dial = secureDial({ ca: ca.pem })
  const plain = await connect(a.address, undefined, 'cop_1')
  const tokenless = await connect(a.address, dial)
  const whole = await connect(a.address, dial, 'cop_1')
  expect([plain.how, tokenless.how, whole.how]).toEqual(['open', 'open', 'open'])
  const lacks = a.callers.all.map(({ caller }) => (caller.kind === 'anybody' ? caller.lacks : caller))
  expect(lacks).toEqual(['tls', 'token', undefined])

  const cut = new Promise((resolve) => (plain.link.onClose = resolve))
  credentials.setAuthMode('closed')
  expect(await cut).toBe('the cluster is secured now and accepts TLS only')
  const now = a.callers.all.slice(3).map(({ caller }) => caller)
  expect(now).toEqual([
    { kind: 'token', hash: '', group: 'main' },
    { kind: 'token', hash: tokenHash('cop_1'), group: 'main' },
  ])
  whole.link.send(status(5))
  expect((await a.clients.next()).message).toEqual(status(5))
})

test('a server in the permissive mode connects to and from servers without TLS', async () => {
  const released = await startReplicaWire('b')
  const credentials = await ca.credentials('one/replica/a', 'both')
  const a = await start('a', credentials)
  a.wire.setAddress('b', released.address)
  a.wire.send('b', commit)
  expect((await released.messages.next()).message).toEqual(commit)
  released.wire.send('a', commit)
  expect((await a.messages.next()).message).toEqual(commit)
  // Closed, it neither keeps that link nor makes another.
  credentials.setAuthMode('closed')
  const again = setInterval(() => a.wire.send('b', commit), 10)
  expect(await refusalIn(a).finally(() => clearInterval(again))).toContain('does not use TLS')
})

test('enforcing authentication disconnects a server without a certificate for good', async () => {
  const credentials = await ca.credentials('one/replica/a', 'both')
  const a = await start('a', credentials)
  const b = await startReplicaWire('b', { transport: { ...wsTransport, dial: secureDial({ ca: ca.pem }) } })
  b.wire.setAddress('a', a.address)
  b.wire.send('a', commit)
  expect((await a.messages.next()).message).toEqual(commit)
  credentials.setAuthMode('closed')
  const again = setInterval(() => b.wire.send('a', commit), 10)
  const refusals = await Promise.all([refusalIn(a), refusalIn(b)]).finally(() => clearInterval(again))
  const refusal = 'NOT_PROVED: replica b presents no certificate, and this cluster is secured'
  expect(refusals).toEqual([refusal, refusal])
})

test('a web page is refused unless its origin is that of the server or is allowed', async () => {
  const allowOrigins = ['https://shop.example']
  const a = await startReplicaWire('a', { transport: plainTransport({ allowOrigins }) })
  const { port } = new URL(`http://${a.address}`)
  const answerTo = async (origin: string, host = a.address): Promise<number> => {
    const { request } = await import('node:http')
    return new Promise((resolve) => {
      const asked = request(`http://${a.address}/`, { headers: { host, origin } }, (answer) => {
        answer.resume()
        resolve(answer.statusCode!)
      })
      asked.end()
    })
  }
  const UPGRADE_REQUIRED = 426
  expect(await answerTo(`http://${a.address}`)).toBe(UPGRADE_REQUIRED)
  expect(await answerTo('https://shop.example')).toBe(UPGRADE_REQUIRED)
  expect(await answerTo('http://shop.example')).toBe(403)
  expect(await answerTo('null')).toBe(403)
  expect(await answerTo('http://127.0.0.1:3000')).toBe(403)
  // A name that its owner made lead here.
  expect(await answerTo(`http://evil.example:${port}`, `evil.example:${port}`)).toBe(403)
  expect(await refusalIn(a)).toBe(
    'NOT_PROVED: the origin http://shop.example may not connect to this server unless --allow-origin lists it',
  )
})
