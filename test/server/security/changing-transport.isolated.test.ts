// A server that gets its certificate while it runs: who is connected stays, who comes later may come
// by TLS.
import { Credentials, secureDial, wsDialer, type Dial } from '@coppice/runtime'
import { createLogger, plainTransport, secureTransport } from '@coppice/runtime/server'
import { afterEach, expect, test } from 'vitest'
import { ChangingTransport } from '../../../packages/server/src/security/changing-transport.ts'
import { ServerSecurity } from '../../../packages/server/src/security/server-security.ts'
import { newDataDir, TestCa } from '../../runtime/support/tls-kit.ts'
import { startReplicaWire, stopAllWires } from '../../runtime/support/wire-kit.ts'

afterEach(stopAllWires)

async function clientOf(address: string, dial?: Dial) {
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial }).dial(address)
  const closed = new Promise<string>((resolve) => (link.onClose = resolve))
  await new Promise<void>((resolve, reject) => {
    link.onOpen = resolve
    void closed.then((reason) => reject(new Error(reason)))
  })
  return { link, closed }
}

test('a transport that becomes secure keeps its connections until authentication is enforced', async () => {
  const ca = await TestCa.create()
  const credentials = await ca.credentials('one/replica/a', 'both')
  const transport = new ChangingTransport(plainTransport())
  const server = await startReplicaWire('a', { transport })
  const first = await clientOf(server.address)
  first.link.send({ kind: 'status', requestId: 1 })
  await server.clients.next()

  await transport.become(secureTransport(credentials))
  first.link.send({ kind: 'status', requestId: 2 })
  expect((await server.clients.next()).message).toEqual({ kind: 'status', requestId: 2 })
  expect((await server.callers.next()).caller).toEqual({ kind: 'anybody', lacks: 'tls' })

  const second = await clientOf(server.address, secureDial({ ca: [ca.fingerprint] }))
  second.link.send({ kind: 'status', requestId: 3 })
  expect((await server.clients.next()).message).toEqual({ kind: 'status', requestId: 3 })

  credentials.setAuthMode('closed')
  expect(await first.closed).toContain('TLS')
  await expect(clientOf(server.address)).rejects.toThrow('TLS')
})

test('a server that crashed between storing its certificate and its mode accepts TLS and plain connections', async () => {
  const dataDir = newDataDir()
  Credentials.write(dataDir, { ...(await (await TestCa.create()).issue('one/replica/a')), authMode: 'open' })
  const server = await startReplicaWire('b')
  const logger = createLogger({ id: 'a', role: 'replica', write: () => undefined })
  const security = await ServerSecurity.open({ id: 'a', dataDir, configServers: [server], logger })
  await security.through(async () => ({ address: server.address, stopped: Promise.resolve() }))
  expect(Credentials.open(dataDir)!.authMode).toBe('both')
})
