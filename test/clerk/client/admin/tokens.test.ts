// How the admin client manages tokens: it never sends their secrets, repeats a change until a primary has answered,
// and reports a refusal with the server's message.
import { AdminClient } from '@coppice/clerk/core'
import type {
  ClientToConfig,
  ClientToReplica,
  ConfigToClient,
  ReplicaToClient,
  TokenChange,
  TokenInfo,
} from '@coppice/protocol'
import { expect, test } from 'vitest'
import { errorOf, FakeCluster } from '../../support/fake-cluster.ts'

type Answer = Extract<ReplicaToClient, { kind: 'tokensAnswer' | 'denied' }>

/** `answer`: of the primary of the day, to the nth question about tokens; undefined: it says nothing. */
function setUp(answer: (change: TokenChange | null, n: number) => Omit<Answer, 'requestId'> | undefined) {
  const cluster = new FakeCluster()
  const received: (TokenChange | null)[] = []
  for (const id of ['r1', 'r2', 'r3'])
    cluster.network.servers.set(`${id}:1`, {
      kind: 'client-replica',
      onMessage: (link, message) => {
        if (message.kind !== 'tokens') return
        received.push(message.change)
        const reply =
          id === cluster.primary
            ? answer(message.change, received.length)
            : { kind: 'tokensAnswer' as const, result: null }
        if (reply !== undefined) link.reply({ ...reply, requestId: message.requestId } as Answer)
      },
    })
  let made = 0
  const admin = new AdminClient(
    { configServers: cluster.configAddresses, group: 'main', timeoutMs: 30_000 },
    {
      clock: cluster.time.clock,
      random: cluster.random,
      configDialer: cluster.network.dialer<ClientToConfig, ConfigToClient>(),
      replicaDialer: cluster.network.dialer<ClientToReplica, ReplicaToClient>(),
      secrets: { create: () => `secret-${++made}`, hash: (text) => text.length.toString(16).padStart(64, '0') },
    },
  )
  return { cluster, admin, received }
}

const info = (id: string): TokenInfo => ({
  id,
  scopes: ['read'],
  prefixes: [],
  expiresInMs: null,
  usesLeft: null,
  secrets: 1,
  revoked: false,
})
const done = (id: string) =>
  ({ kind: 'tokensAnswer', result: { ok: true, message: '', tokens: [info(id)], ordinal: 0 } }) as const

test('creating a token sends only the hash, and repeats the request until a primary answers', async () => {
  const { cluster, admin, received } = setUp((_, n) => {
    if (n > 1) return done('orders')
    // Its answer is lost with it.
    cluster.killPrimary()
    cluster.elect(['r2', 'r3'])
    return undefined
  })
  const wanted = { id: 'orders', scopes: ['read', 'write'], prefixes: ['orders/'], expiresIn: '90d' } as const
  const made = await cluster.time.until(admin.tokens.create(wanted))
  expect(made).toEqual({ secret: 'cop_secret-1', token: info('orders') })
  expect(received).toHaveLength(2)
  expect(received[1]).toEqual(received[0])
  expect(received[0]).toMatchObject({ kind: 'create', prefixes: ['orders/'], ttlMs: 7_776_000_000, uses: null })
  expect(JSON.stringify(cluster.received) + JSON.stringify(received)).not.toContain('secret-1')
  admin.close()
})

test('a join token gets another kind of secret and a random name', async () => {
  const { cluster, admin, received } = setUp(() => done('x'))
  expect((await cluster.time.until(admin.tokens.create({ scopes: ['join'], uses: 8 }))).secret).toBe('join-secret-1')
  expect(received[0]).toMatchObject({ uses: 8, ttlMs: null, id: expect.stringMatching(/^[a-z2-9]{8}$/) })
  admin.close()
})

test('a metrics token with prefixes is refused, because it would see the names outside them', async () => {
  const { cluster, admin, received } = setUp(() => done('x'))
  const call = admin.tokens.create({ scopes: ['metrics'], prefixes: ['shop/'] })
  expect(await cluster.time.until(errorOf(call))).toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(received).toEqual([])
  admin.close()
})

test("a token change that the cluster refuses is a conflict with the cluster's message", async () => {
  const message = 'there is a token orders already: take another name'
  const { cluster, admin } = setUp((change) => ({
    kind: 'tokensAnswer',
    result: { ok: change === null, message, tokens: [], ordinal: 0 },
  }))
  for (const call of [
    () => admin.tokens.create({ id: 'orders', scopes: ['read'] }),
    () => admin.tokens.rotate('orders'),
    () => admin.tokens.revoke('orders'),
  ])
    expect(await cluster.time.until(errorOf(call()))).toMatchObject({
      code: 'CONFLICT',
      outcome: 'not-applied',
      message,
    })
  expect(await cluster.time.until(admin.tokens.use('0'.repeat(64), 'machine'))).toEqual({
    ok: false,
    message,
    ordinal: 0,
  })
  admin.close()
})

test('the client refuses to rotate a join token', async () => {
  const { cluster, admin, received } = setUp(() => ({
    kind: 'tokensAnswer',
    result: { ok: true, message: '', tokens: [{ ...info('machines'), scopes: ['join'] }], ordinal: 0 },
  }))
  expect(await cluster.time.until(errorOf(admin.tokens.rotate('machines')))).toMatchObject({ code: 'CONFLICT' })
  expect(received).toEqual([null])
  admin.close()
})

test('a token change without the scope is unauthorized and is not retried', async () => {
  const message = 'this needs the scope admin'
  const { cluster, admin, received } = setUp(() => ({ kind: 'denied', why: 'scope', message }))
  const error = await cluster.time.until(errorOf(admin.tokens.revoke('orders')))
  expect(error).toMatchObject({ code: 'UNAUTHORIZED', outcome: 'not-applied', retryable: false, message })
  expect(received).toHaveLength(1)
  admin.close()
})

test('an unanswered token change has an unknown outcome, unlike an unanswered list', async () => {
  const { cluster, admin } = setUp(() => undefined)
  const change = errorOf(admin.tokens.revoke('orders', { timeout: '1s' }))
  expect(await cluster.time.until(change)).toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
  const list = errorOf(admin.tokens.list({ timeout: '1s' }))
  expect(await cluster.time.until(list)).toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
  admin.close()
})

test('a reconfiguration that one config server denies is not tried at another', async () => {
  const { cluster, admin } = setUp(() => undefined)
  let asked = 0
  for (const address of cluster.configAddresses)
    cluster.network.servers.set(address, {
      kind: 'client-config',
      onMessage: (link, message) => {
        if (message.kind !== 'admin') return
        asked++
        link.reply({ kind: 'denied', requestId: message.requestId, why: 'scope', message: 'this needs admin' })
      },
    })
  const error = await cluster.time.until(errorOf(admin.reconfigure(['r2'], 'x')))
  expect(error).toMatchObject({ code: 'UNAUTHORIZED', outcome: 'not-applied', message: 'this needs admin' })
  expect(asked).toBe(1)
  admin.close()
})

test.each([
  ['id', { id: 'Orders!', scopes: ['read'] }, 'id: must be a name of 1–64'],
  ['scope', { scopes: ['everything'] }, 'scopes: must be one or more of read, write'],
  ['no scope', { scopes: [] }, 'scopes: must be one or more of read, write'],
  ['expiresIn', { scopes: ['read'], expiresIn: 'soon' }, 'expiresIn: "soon" is not a valid duration'],
])('creating a token with a wrong %s fails before anything is sent', async (_, wanted, message) => {
  const { admin, received } = setUp(() => undefined)
  const error = await errorOf(admin.tokens.create(wanted as never))
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', message: expect.stringContaining(message) })
  expect(received).toEqual([])
  admin.close()
})
