// A client over TLS: whom it believes, by a fingerprint and by a certificate.
import { connectAdmin } from '@coppice/clerk'
import { secureTransport } from '@coppice/runtime/server'
import { afterEach, expect, test } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { startReplicaWire, stopAllWires } from '../../runtime/support/wire-kit.ts'
import { errorOf } from '../support/fake-cluster.ts'

afterEach(stopAllWires)

async function startSecure() {
  const ca = await TestCa.create()
  const server = await startReplicaWire('a', { transport: secureTransport(await ca.credentials('one/replica/a')) })
  return { ca, server }
}

test('an unsecured cluster accepts any text as an admin token', async () => {
  const server = await startReplicaWire('a')
  for (const token of ['', 'any text: "größe" @ #?', 'x'.repeat(255)]) {
    const admin = connectAdmin([server.address], { token })
    const asked = errorOf(admin.status(server.address, 'replica'))
    await server.clients.next()
    expect(server.callers.all.every(({ caller }) => caller.kind === 'anybody')).toBe(true)
    admin.close()
    await asked
  }
})

test.each(['fingerprint', 'pem'] as const)(
  'an admin client trusts the CA that is given by its %s, and no other',
  async (form) => {
    const { ca, server } = await startSecure()
    const stranger = await TestCa.create('stranger')
    const mistaken = connectAdmin([server.address], { ca: stranger[form] })
    const error = await errorOf(mistaken.status(server.address, 'replica'))
    expect(error).toMatchObject({
      outcome: 'not-applied',
      message: expect.stringContaining('a CA that is not trusted here'),
    })
    expect(server.clients.all).toEqual([])
    mistaken.close()
    const admin = connectAdmin([server.address], { ca: ca[form] })
    const asked = errorOf(admin.status(server.address, 'replica'))
    expect((await server.clients.next()).message).toMatchObject({ kind: 'status' })
    admin.close()
    expect(await asked).toMatchObject({ code: 'CLOSED' })
  },
)

test('concurrent first connections of an admin client all trust the pinned CA', async () => {
  const ca = await TestCa.create()
  const start = async (id: string) =>
    startReplicaWire(id, { transport: secureTransport(await ca.credentials(`one/replica/${id}`)) })
  const servers = await Promise.all(['a', 'b', 'c'].map(start))
  const admin = connectAdmin([servers[0]!.address], { ca: ca.fingerprint })
  const failures = servers.map(({ address }) => errorOf(admin.status(address, 'replica')))
  const arrivals = Promise.all(servers.map(({ clients }) => clients.next()))
  expect(await Promise.race([arrivals, ...failures])).toMatchObject(
    servers.map(() => ({ message: { kind: 'status' } })),
  )
  admin.close()
})
