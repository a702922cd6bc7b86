// The limit on hashing passwords, the CAs of users, and the record of client certificates.
import { certificatesIn } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { hashPassword, Passwords } from '../../../packages/etcd-api/src/auth/passwords.js'
import { ClientCertificates } from '../../../packages/replica/src/shell/host/client-certificates.js'
import { issuerOf } from '../../../packages/runtime/src/tls/user-cas.js'
import { TestCa } from '../../conformance/tls-kit.js'

test('equal passwords have different hashes', async () => {
  expect((await hashPassword('ann', 'same')).hash).not.toBe((await hashPassword('ann', 'same')).hash)
})

test('a thousand wrong passwords delay another host by one hash, and abandoned ones are not hashed', async () => {
  const [passwords, stored] = [new Passwords(), await hashPassword('ann', 'right')]
  const stale = { from: '127.0.0.2:1', isCanceled: false }
  const wrong = Promise.allSettled(Array.from({ length: 1_000 }, () => passwords.verify(stale, 'ann', 'wrong', stored)))
  expect(await passwords.verify({ from: '127.0.0.3:1', isCanceled: false }, 'ann', 'right', stored)).toBeDefined()
  // The password is remembered by now, and still waits behind the wrong ones of its host.
  const late = passwords.verify(stale, 'ann', 'right', stored)
  stale.isCanceled = true
  await expect(late).rejects.toThrow('canceled')
  expect((await wrong).filter(({ status }) => status === 'fulfilled').length).toBeLessThanOrEqual(2)
})

test('a thousand clients of one user log in at once', async () => {
  const [passwords, stored] = [new Passwords(), await hashPassword('ann', 'right')]
  const logIn = () => passwords.verify({ from: '127.0.0.2:1', isCanceled: false }, 'ann', 'right', stored)
  expect([...new Set(await Promise.all(Array.from({ length: 1_000 }, logIn)))]).toEqual([expect.any(String)])
})

test("the nearest CA decides whether a certificate is a user's, and the name only if the CA is in both lists", async () => {
  const root = await TestCa.create()
  const below = await root.intermediate()
  const cas = { cluster: certificatesIn(root.pem), users: certificatesIn(below.pem + root.pem) }
  const issued = [
    below.issue('test/replica/r1'),
    root.issue('test/replica/r1'),
    root.issue('ann', { uris: ['urn:ann'] }),
  ]
  const issuers = (await Promise.all(issued)).map(({ chain }) => issuerOf(certificatesIn(chain)[0]!, cas))
  expect(issuers).toEqual(['users', 'cluster', 'users'])
})

test('an old client certificate is reported until its last connection has closed, and an unused one is forgotten', () => {
  let now = 0
  const certificates = new ClientCertificates(() => now)
  const ends = () => certificates.inUse().map(({ notAfterMs }) => notAfterMs)
  const closeOld = certificates.add({ client: 'token api', notBeforeMs: 0, notAfterMs: 1 })
  certificates.add({ client: 'token api', notBeforeMs: 0, notAfterMs: 2 })()
  expect(ends()).toEqual([1])
  closeOld()
  expect(ends()).toEqual([2])
  now += 25 * 3_600_000
  expect(ends()).toEqual([])
})
