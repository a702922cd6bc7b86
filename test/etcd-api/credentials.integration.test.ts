// The order of logins, the statuses that clients retry, the CAs of users, and the record of client certificates.
import { certificatesIn } from '@coppice/runtime'
import { expect, test } from 'vitest'
import {
  changedTrust,
  currentTrust,
  flagWarnings,
  followFlags,
  restoredTrust,
  withdrawForFormer,
  type TrustItems,
} from '../../packages/server/src/security/authority/settings/client-trust.ts'
import { hashPassword, Passwords } from '../../packages/etcd-api/src/auth/passwords.ts'
import {
  Code,
  loginFailed,
  noLeader,
  SERVER_STOPPED,
  timedOut,
  TOO_MANY_LEASES,
  tooManyRequests,
} from '../../packages/etcd-api/src/errors.ts'
import { asRetried } from '../../packages/etcd-api/src/grpc/retries.ts'
import { METHODS } from '../../packages/etcd-api/src/services/index.ts'
import { ClientCertificates } from '../../packages/replica/src/shell/host/client-certificates.ts'
import { issuerOf } from '../../packages/runtime/src/network/tls/user-cas.ts'
import { TestCa } from '../runtime/support/tls-kit.ts'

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

const [a, b] = [`${(await TestCa.create('a')).pem}\n`, `${(await TestCa.create('b')).pem}\n`]

/** Each step is a start of a replica, with the CAs of its flag. The replica r9 has left the cluster since its step. */
function afterStarts(before: TrustItems, ...steps: [id: string, cas?: string][]): TrustItems {
  return steps.reduce((known, [id, cas]) => {
    const { items, withdrawn } = followFlags(known, id, { cas })
    return withdrawForFormer(items, withdrawn, ['r1', 'r2', 'r3'])
  }, before)
}
const trusted = (items: TrustItems) =>
  certificatesIn(currentTrust(items).cas)
    .map(({ subject }) => subject)
    .sort()

test('a CA is trusted until the last replica that had it in its flag starts without it', () => {
  const both = afterStarts([], ['r1', a + b], ['r2', a + b], ['r3'])
  expect(trusted(afterStarts(both, ['r1']))).toEqual(['CN=a', 'CN=b'])
  expect(trusted(afterStarts(both, ['r1'], ['r2', b]))).toEqual(['CN=b'])
  expect(trusted(afterStarts(both, ['r1'], ['r2']))).toEqual([])
  expect(trusted(afterStarts(both, ['r1'], ['r2'], ['r3', a]))).toEqual(['CN=a'])
  const { items, withdrawn } = followFlags(both, 'r1', {})
  expect(flagWarnings(items, {}, withdrawn)).toEqual([expect.stringMatching(/set by r2$/)])
})

test('the CA of a lost host or of a backup stays trusted, until another replica gives it up', () => {
  for (const inherited of [afterStarts([], ['r9', a]), restoredTrust({ cas: a })]) {
    expect(trusted(afterStarts(inherited, ['r1'], ['r2', b], ['r2']))).toEqual(['CN=a'])
    expect(trusted(afterStarts(inherited, ['r1', a], ['r1']))).toEqual([])
  }
})

test('a command takes precedence over the flags, and only a changed file undoes a removal', () => {
  expect(trusted(afterStarts(changedTrust([], { cas: a }), ['r1', a], ['r1']))).toEqual(['CN=a'])
  const removed = changedTrust(afterStarts([], ['r1', a + b]), {}, { cas: a })
  expect(trusted(afterStarts(removed, ['r1', a + b], ['r2', a], ['r2', a]))).toEqual(['CN=b'])
  expect(flagWarnings(removed, { cas: a }, [])).toEqual([expect.stringContaining('is ignored')])
  expect(trusted(afterStarts(removed, ['r1'], ['r1', a]))).toEqual(['CN=a'])
  expect(trusted(changedTrust(removed, { cas: a }))).toEqual(['CN=a', 'CN=b'])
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
