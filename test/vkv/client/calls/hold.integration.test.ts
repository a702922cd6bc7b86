// The option `suspend` of a connection, and the connection's state, through an outage of a whole cluster.
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'

test('a lock, a session and a registration resume after all servers were stopped for longer than their ttl', async () => {
  const cluster = await startEmbedded({ replicas: 1 })
  onTestFinished(() => cluster.close())
  const db = await cluster.connect({ suspend: true })
  expect(db.state).toBe('connected')
  const states: string[] = []
  db.onState((state) => states.push(state))
  const ttl = '2s'
  const registration = await db.kv.register('instance', 'up', { ttl })
  const holders = [await db.lock('job', { ttl }), await db.session({ ttl })]
  // This one ends after the others have missed their deadlines in the store too.
  const plain = await db.session({ ttl: '4s', suspend: false })
  const before = await db.kv.getEntry('instance')

  await cluster.crash('r1')
  await expect.poll(() => plain.state).toBe('ended')
  expect([registration.registered, ...holders.map(({ state }) => state)]).toEqual([false, 'suspended', 'suspended'])
  await cluster.restart('r1')
  await expect.poll(() => holders.map(({ state }) => state)).toEqual(['held', 'held'])
  await expect.poll(() => registration.registered).toBe(true)
  expect(await db.kv.getEntry('instance')).toEqual(before)
  await db.close()
  expect(states).toEqual(['reconnecting', 'connected', 'closed'])
})
