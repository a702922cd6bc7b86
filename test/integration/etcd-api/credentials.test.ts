// The order of logins, the statuses that clients retry, the CAs of users, and the record of client certificates.
import { certificatesIn } from '@coppice/runtime'
import { expect, test } from 'vitest'
import {
  currentTrust,
  followFlags,
  readClientTrust,
  storeClientTrust,
} from '../../../packages/authority/src/client-trust.js'
import { SharedClientTrust, type ClientTrustOptions } from '../../../packages/authority/src/share-client-trust.js'
import { hashPassword, Passwords } from '../../../packages/etcd-api/src/auth/passwords.js'
import {
  Code,
  loginFailed,
  noLeader,
  SERVER_STOPPED,
  timedOut,
  TOO_MANY_LEASES,
  tooManyRequests,
} from '../../../packages/etcd-api/src/errors.js'
import { asRetried } from '../../../packages/etcd-api/src/grpc/retries.js'
import { METHODS } from '../../../packages/etcd-api/src/services/index.js'
import { ClientCertificates } from '../../../packages/replica/src/shell/host/client-certificates.js'
import { issuerOf } from '../../../packages/runtime/src/tls/user-cas.js'
import { newDataDir, TestCa } from '../../conformance/tls-kit.js'

test('equal passwords have different hashes', async () => {
  expect((await hashPassword('ann', 'same')).hash).not.toBe((await hashPassword('ann', 'same')).hash)
})

test('a thousand wrong passwords delay another host by one hash, and abandoned ones are not hashed', async () => {
  const [passwords, stored] = [new Passwords(), await hashPassword('ann', 'right')]
  const stale = { from: '127.0.0.2:1', isCanceled: false }
  const wrong = Promise.allSettled(
    Array.from({ length: 1_000 }, (_, i) => passwords.verify(stale, 'ann', `wrong ${i}`, stored)),
  )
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

const from = (host: number) => ({ from: `127.0.0.${host}:1`, isCanceled: false })

/** Returns a function that notes the order in which logins end. */
function ordered(order: string[]) {
  return (name: string, login: Promise<unknown>) => login.then(() => order.push(name))
}

test('a password that has been hashed before, right or wrong, waits for no other user', async () => {
  const [passwords, ann, bob] = [
    new Passwords(),
    await hashPassword('ann', 'right'),
    await hashPassword('bob', 'right'),
  ]
  for (const password of ['right', 'stale']) await passwords.verify(from(2), 'ann', password, ann)
  const order: string[] = []
  const note = ordered(order)
  await Promise.all([
    note('new', passwords.verify(from(2), 'bob', 'right', bob)),
    ...['stale', 'right'].map((password) => note(password, passwords.verify(from(2), 'ann', password, ann))),
  ])
  expect(order).toEqual(['stale', 'right', 'new'])
})

test('the wrong passwords of one user from many hosts delay another user by one hash', async () => {
  const [passwords, ann, bob] = [
    new Passwords(),
    await hashPassword('ann', 'right'),
    await hashPassword('bob', 'right'),
  ]
  const order: string[] = []
  const note = ordered(order)
  await Promise.all([
    ...[2, 3, 4, 5].map((host) => note('ann', passwords.verify(from(host), 'ann', `wrong ${host}`, ann))),
    note('bob', passwords.verify(from(6), 'bob', 'right', bob)),
  ])
  expect(order.indexOf('bob')).toBe(1)
})

test.each([
  ['Auth/Authenticate', tooManyRequests(''), true],
  ['Auth/Authenticate', timedOut(''), true],
  ['Auth/Authenticate', SERVER_STOPPED, true],
  ['Auth/Authenticate', noLeader(), false],
  ['Auth/Authenticate', loginFailed(), false],
  ['Watch/Watch', tooManyRequests(''), true],
  ['Lease/LeaseKeepAlive', tooManyRequests(''), true],
  ['KV/Range', tooManyRequests(''), true],
  ['Lease/LeaseGrant', tooManyRequests(''), true],
  ['Lease/LeaseGrant', TOO_MANY_LEASES, false],
  ['Lease/LeaseTimeToLive', tooManyRequests(''), true],
  ['Maintenance/Status', tooManyRequests(''), true],
  ['Auth/UserGet', tooManyRequests(''), true],
  ['Auth/UserAdd', tooManyRequests(''), false],
  ['KV/Txn', tooManyRequests(''), false],
  ['KV/Put', tooManyRequests(''), false],
])("the status of %s after %s is one after which etcd's Go client goes on: %s", (name, error, goesOn) => {
  const sent = asRetried(
    error,
    METHODS.find((each) => each.name === `/etcdserverpb.${name}`),
  )
  if (goesOn) expect([sent.code, sent.message]).toEqual([Code.UNAVAILABLE, `${error.message}; try again`])
  else expect(sent).toBe(error)
})

test('a flag changes the CAs of users when its file changes, and an old file never undoes a removal', async () => {
  const [a, b] = [`${(await TestCa.create('a')).pem}\n`, `${(await TestCa.create('b')).pem}\n`]
  const [first, second] = [newDataDir(), newDataDir()]
  const start = (dir: string, cas?: string) =>
    certificatesIn(currentTrust(followFlags(dir, { cas })).cas)
      .map(({ subject }) => subject)
      .sort()
  expect(start(first, a + b)).toEqual(['CN=a', 'CN=b'])
  expect(start(first)).toEqual(['CN=a', 'CN=b'])
  expect(start(first, b)).toEqual(['CN=b'])
  storeClientTrust(second, readClientTrust(first))
  for (let i = 0; i < 2; i++) expect(start(second, a + b)).toEqual(['CN=b'])
  expect(start(first, a + b)).toEqual(['CN=a', 'CN=b'])
  expect(start(first, '')).toEqual([])
  expect(start(first, a)).toEqual(['CN=a'])
})

test('a server warns if it still trusts the CAs of a flag that is now missing', async () => {
  const [dataDir, { pem }] = [newDataDir(), await TestCa.create('a')]
  const warningsWith = (cas?: string) => {
    const lines: string[] = []
    const options = { dataDir, flags: { cas }, log: (line: string) => void lines.push(line) }
    new SharedClientTrust(options as ClientTrustOptions).close()
    return lines
  }
  expect([undefined, pem, undefined, '', undefined].map((cas) => warningsWith(cas))).toEqual([
    [],
    [],
    [expect.stringContaining('coppice certs client-ca --remove')],
    [],
    [],
  ])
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
