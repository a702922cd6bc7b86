// When the clerk reports a permanent error to long-lived things, and how it reads the refusals of servers.
import { NEWEST_PROTOCOL, OLDEST_PROTOCOL, type CoppiceError, type RefusedMessage } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { withRemedy } from '../../../../packages/clerk/src/client/routing/refusal.ts'
import { bytesOf, errorOf, FakeCluster } from '../../support/fake-cluster.ts'

async function connected() {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('first')))
  const errors: CoppiceError[] = []
  const failed = new Promise<CoppiceError>((resolve) => clerk.onPermanentError(resolve))
  const stop = clerk.onPermanentError((error) => errors.push(error))
  const breakLinks = (): void => [...cluster.network.links].forEach((link) => link.break('connection reset'))
  return { cluster, clerk, errors, failed, stop, breakLinks }
}

test.each([
  ['WRONG_CLUSTER', 'WRONG_CLUSTER'],
  ['PROTOCOL_VERSION', 'PROTOCOL_VERSION'],
  ['NOT_PROVED', 'UNAUTHORIZED'],
])('a refusal with %s by every server is reported without a call', async (refusal, code) => {
  const { cluster, failed, breakLinks } = await connected()
  for (const address of cluster.network.servers.keys()) cluster.network.refusals.set(address, refusal)
  breakLinks()
  expect(await cluster.time.until(failed)).toMatchObject({ code })
})

test('the removal of the group is reported without a call', async () => {
  const { cluster, failed } = await connected()
  cluster.ended = true
  cluster.killPrimary()
  expect(await cluster.time.until(failed)).toMatchObject({ code: 'NOT_FOUND' })
})

test('a revoked token is reported with the next write, but not to a removed listener', async () => {
  const { cluster, clerk, failed, stop, errors } = await connected()
  stop()
  cluster.refuse = () => 'denied'
  await cluster.time.until(errorOf(clerk.submit(bytesOf('next'))))
  expect(await failed).toMatchObject({ code: 'UNAUTHORIZED' })
  expect(errors).toEqual([])
})

test('addresses that pass to another cluster during a failover cause no permanent error', async () => {
  const { cluster, clerk, errors, breakLinks } = await connected()
  for (const address of ['c1:1', 'r3:1']) cluster.network.refusals.set(address, 'WRONG_CLUSTER')
  cluster.killPrimary()
  breakLinks()
  const error = await cluster.time.until(errorOf(clerk.submit(bytesOf('next'))))
  expect(error.code).toBe('UNAVAILABLE')
  expect(errors).toEqual([])
})

test('a timeout is reported as overload only after a refusal for load', async () => {
  const { cluster, clerk } = await connected()
  cluster.refuse = () => 'retry'
  expect((await cluster.time.until(errorOf(clerk.submit(bytesOf('a'))))).code).toBe('TIMEOUT')
  cluster.refuse = () => 'overloaded'
  expect((await cluster.time.until(errorOf(clerk.submit(bytesOf('b'))))).code).toBe('OVERLOADED')
})

test('an operation that a server of the previous release rejects gets the advice to upgrade the servers', () => {
  const refused = { kind: 'refused', reason: 'invalid', message: 'unknown operation 91' } as RefusedMessage
  expect(withRemedy(refused, OLDEST_PROTOCOL).message).toMatch(/^unknown operation 91 .*upgrade the servers first/)
  expect(withRemedy(refused, NEWEST_PROTOCOL)).toBe(refused)
  expect(withRemedy({ ...refused, reason: 'noSpace' }, OLDEST_PROTOCOL).message).toBe('unknown operation 91')
})
