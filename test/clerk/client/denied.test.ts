// When any server of a secured cluster denies a call, the clerk fails it at once with UNAUTHORIZED and the server's
// message, and does not retry.
import type { Message } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { bytesOf, errorOf, FakeCluster, textOf } from '../support/fake-cluster.ts'

const DENIED = { code: 'UNAUTHORIZED', outcome: 'not-applied', retryable: false }

test('a write that the token does not allow fails alone', async () => {
  const cluster = new FakeCluster()
  cluster.problemOf = (op) => (op.startsWith('no') ? 'denied' : undefined)
  const clerk = cluster.newClerk()
  const calls = ['a', 'no1', 'b', 'no2', 'c'].map((op) => clerk.submit(bytesOf(op)))
  const [first, no1, second, no2, third] = await cluster.time.until(Promise.allSettled(calls))
  for (const each of [first, second, third]) expect(each!.status).toBe('fulfilled')
  for (const each of [no1, no2])
    expect(each).toMatchObject({ reason: { ...DENIED, message: 'refused as denied', epoch: 1 } })
  expect(cluster.primaryModel.executed).toEqual(['a', 'b', 'c'])
  await clerk.close()
})

test('a write with an unknown token fails at once, and the next call asks again', async () => {
  const cluster = new FakeCluster()
  cluster.refuse = (_, message) => (message.kind === 'register' ? 'denied' : undefined)
  const clerk = cluster.newClerk()
  const errors = await cluster.time.until(
    Promise.all([errorOf(clerk.submit(bytesOf('a'))), errorOf(clerk.submit(bytesOf('b')))]),
    100,
  )
  for (const error of errors) expect(error).toMatchObject({ ...DENIED, attempts: 0 })
  await cluster.time.run(5_000)
  expect(cluster.receivedOf('register')).toHaveLength(1)
  cluster.refuse = undefined
  expect(textOf(await cluster.time.until(clerk.submit(bytesOf('c'))))).toMatch(/:c$/)
  await clerk.close()
})

test('after a revocation, a write that was sent once is not applied, and a resent one is unknown', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('first')))
  // Its first transmission is lost with the primary, which may have done it.
  cluster.stuck = true
  const early = clerk.submit(bytesOf('early'), { timeoutMs: 60_000 })
  await cluster.time.run(20)
  cluster.stuck = false
  cluster.refuse = (_, message) => (message.kind === 'requests' || message.kind === 'skip' ? 'denied' : undefined)
  cluster.killPrimary()
  cluster.elect(['r2', 'r3'])
  const late = clerk.submit(bytesOf('late'), { timeoutMs: 60_000 })
  const errors = await cluster.time.until(Promise.all([errorOf(early), errorOf(late)]))
  expect(errors[0]).toMatchObject({ code: 'UNAUTHORIZED', outcome: 'unknown' })
  expect(errors[1]).toMatchObject(DENIED)
  expect(clerk.counts).toMatchObject({ open: 0, incomplete: 0, queued: 0 })
  await clerk.close()
})

test('a read that the token does not allow is sent only once', async () => {
  const cluster = new FakeCluster()
  cluster.refuse = (_, message) => (message.kind === 'reads' ? 'denied' : undefined)
  const clerk = cluster.newClerk()
  const errors = await cluster.time.until(
    Promise.all([errorOf(clerk.read(bytesOf('a'))), errorOf(clerk.read(bytesOf('b'), { stale: true }))]),
    100,
  )
  for (const error of errors) expect(error).toMatchObject({ ...DENIED, message: 'refused as denied' })
  await cluster.time.run(5_000)
  expect(cluster.receivedOf('reads')).toHaveLength(2)
  expect(clerk.counts).toMatchObject({ open: 0, reads: 0 })
  await clerk.close()
})

test('a denied watch ends and is not restarted elsewhere', async () => {
  const cluster = new FakeCluster()
  cluster.onWatch = (_, link, message) => {
    if (message.kind === 'watch')
      link.reply({ kind: 'watchEnd', watchId: message.watchId, epoch: 1, reason: 'denied', floor: 0 })
  }
  const clerk = cluster.newClerk()
  const ended = new Promise((resolve) => {
    clerk.watch({ stream: 0, topic: bytesOf('a'), exact: true, from: 1 }, { changes: () => undefined, end: resolve })
  })
  expect(await cluster.time.until(ended)).toMatchObject(DENIED)
  expect(cluster.receivedOf('watch')).toHaveLength(1)
  expect(clerk.counts.watches).toBe(0)
  await clerk.close()
})

test('a clerk that one config server denies fails at once and asks no other', async () => {
  const cluster = new FakeCluster()
  const why = 'this cluster is closed: a token is needed'
  for (const address of cluster.configAddresses)
    cluster.network.servers.set(address, {
      kind: 'client-config',
      onMessage: (link, message: Message) => {
        cluster.received.push({ at: address, message })
        if (message.kind === 'getConfig')
          link.reply({ kind: 'denied', requestId: message.requestId, why: 'missing', message: why })
      },
    })
  const clerk = cluster.newClerk()
  expect(await cluster.time.until(errorOf(clerk.ready()), 100)).toMatchObject({ ...DENIED, message: why })
  await cluster.time.run(5_000)
  expect(cluster.receivedOf('getConfig')).toHaveLength(1)
  await clerk.close()
})

test('a denied request for the time fails at once', async () => {
  const cluster = new FakeCluster()
  const { onMessage } = cluster.network.servers.get('r1:1')!
  cluster.network.servers.set('r1:1', {
    kind: 'client-replica',
    onMessage: (link, message: Message) => {
      if (message.kind !== 'time') return onMessage(link, message)
      link.reply({ kind: 'denied', requestId: message.requestId, why: 'expired', message: 'token t has expired' })
    },
  })
  const clerk = cluster.newClerk()
  expect(await cluster.time.until(errorOf(clerk.time()), 100)).toMatchObject({
    ...DENIED,
    message: 'token t has expired',
  })
  await clerk.close()
})

test.each(['write', 'read', 'watch'] as const)(
  'after a denied %s, the state is refused for as long as the token is invalid',
  async (kind) => {
    const cluster = new FakeCluster()
    let isValid = true
    for (const [address, server] of cluster.network.servers)
      cluster.network.servers.set(address, {
        ...server,
        onMessage: (link, message: Message) => {
          if (message.kind === 'watch')
            link.reply({ kind: 'watchEnd', watchId: message.watchId, epoch: 1, reason: 'denied', floor: 0 })
          else if (isValid || message.kind !== 'getConfig') server.onMessage(link, message)
          else link.reply({ kind: 'denied', requestId: message.requestId, why: 'revoked', message: 'revoked' })
        },
      })
    cluster.problemOf = (op) => (op === 'no' ? 'denied' : undefined)
    cluster.refuse = (_, message) => (!isValid || message.kind === 'reads' ? 'denied' : undefined)
    const clerk = cluster.newClerk()
    const filter = { stream: 0, topic: bytesOf('no'), exact: true, from: 1 }
    const denied = {
      write: () => errorOf(clerk.submit(bytesOf('no'))),
      read: () => errorOf(clerk.read(bytesOf('no'))),
      watch: () => new Promise((end) => clerk.watch(filter, { changes: () => undefined, end })),
    }[kind]
    const stateAfter = async (call: Promise<unknown>) => {
      await cluster.time.until(call)
      await cluster.time.run(1_000)
      return clerk.state
    }
    expect(await stateAfter(denied())).toBe('connected')
    isValid = false
    expect(await stateAfter(denied())).toBe('refused')
    isValid = true
    expect(await stateAfter(clerk.submit(bytesOf('yes')))).toBe('connected')
    await clerk.close()
  },
)
