// The operator's client: follows the leader, repeats a reconfiguration under one name, says who
// answered what.
import { AdminClient, type AdminCallOptions } from '@coppice/clerk/core'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import type { ClientToConfig, ClientToReplica, ConfigToClient, Message, ReplicaToClient } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { genesisState } from '../../../../packages/configsvc/src/core/register/formation.ts'
import { errorOf, FakeCluster, FakeSignal } from '../../support/fake-cluster.ts'

function newAdmin(cluster: FakeCluster, timeoutMs = 5_000, hold?: (busy: boolean) => void): AdminClient {
  return new AdminClient(
    { configServers: cluster.configAddresses, group: 'main', timeoutMs },
    {
      clock: cluster.time.clock,
      random: cluster.random,
      configDialer: cluster.network.dialer<ClientToConfig, ConfigToClient>(),
      replicaDialer: cluster.network.dialer<ClientToReplica, ReplicaToClient>(),
      hold,
    },
  )
}

function serve(cluster: FakeCluster, address: string, answer: (message: Message) => Message | undefined): void {
  cluster.network.servers.set(address, {
    kind: address.startsWith('c') ? 'client-config' : 'client-replica',
    onMessage: (link, message) => {
      cluster.received.push({ at: address, message })
      const reply = answer(message)
      if (reply !== undefined) link.reply(reply)
    },
  })
}

test('a reconfiguration request reaches the leader and keeps its name', async () => {
  const cluster = new FakeCluster()
  let answers = 0
  for (const address of cluster.configAddresses) {
    serve(cluster, address, (m) => {
      if (m.kind !== 'admin') return undefined
      const leads = address === 'c3:1'
      // The leader's first answer is lost with its connection.
      if (leads && answers++ === 0) {
        for (const link of [...cluster.network.links]) link.break('connection reset')
        return undefined
      }
      const result = leads ? { requestId: m.adminId, ok: true, message: 'done', epoch: 2 } : null
      return { kind: 'adminAnswer', requestId: m.requestId, leader: 'c3', result }
    })
  }
  const admin = newAdmin(cluster)
  const result = await cluster.time.until(admin.reconfigure(['r2', 'r3', 'r4'], 'change-1'))
  expect(result).toEqual({ requestId: 'change-1', ok: true, message: 'done', epoch: 2 })
  expect(new Set(cluster.receivedOf('admin').map((m) => m.adminId))).toEqual(new Set(['change-1']))
  expect(cluster.network.links.size).toBe(0)
  admin.close()
})

test('a reconfiguration request moves from a stuck leader to the next one', async () => {
  const cluster = new FakeCluster()
  const asked: string[] = []
  for (const address of cluster.configAddresses) {
    serve(cluster, address, (m) => {
      if (m.kind !== 'admin') return undefined
      asked.push(address)
      // It took the request and says nothing more; its connection stays.
      if (address === 'c1:1') return undefined
      const result = address === 'c3:1' ? { requestId: m.adminId, ok: true, message: 'done', epoch: 2 } : null
      return { kind: 'adminAnswer', requestId: m.requestId, leader: 'c3', result }
    })
  }
  const admin = newAdmin(cluster, 30_000)
  expect(await cluster.time.until(admin.reconfigure(['r2'], 'change'))).toMatchObject({ ok: true })
  expect(asked).toEqual(['c1:1', 'c2:1', 'c3:1'])
  expect(new Set(cluster.receivedOf('admin').map((m) => m.adminId))).toEqual(new Set(['change']))
  admin.close()
})

test.each([
  ['a reconfiguration', (admin: AdminClient) => admin.reconfigure(['r2'], 'change')],
  ['a removal of a voter', (admin: AdminClient) => admin.changeConfigServers({ add: null, remove: 'c2' }, 'change')],
])('%s reaches a leader whose address the client was not given', async (_, change) => {
  const cluster = new FakeCluster()
  const configServers = ['c1', 'c2', 'c4'].map((id) => ({ id, address: `${id}:1`, storeId: id }))
  for (const address of ['c1:1', 'c4:1']) {
    serve(cluster, address, (m) => {
      if (m.kind === 'getConfig') {
        const configuration = { ...cluster.configuration, configServers }
        return { kind: 'config', requestId: m.requestId, leader: 'c4', configuration }
      }
      if (m.kind !== 'admin' && m.kind !== 'changeConfigServers') return undefined
      const result = address === 'c4:1' ? { requestId: m.adminId, ok: true, message: 'done', epoch: 2 } : null
      return { kind: 'adminAnswer', requestId: m.requestId, leader: 'c4', result }
    })
  }
  for (const address of ['c2:1', 'c3:1']) cluster.network.kill(address)
  const admin = newAdmin(cluster)
  expect(await cluster.time.until(change(admin))).toMatchObject({ ok: true })
  expect(cluster.receivedOf('getConfig')).toHaveLength(1)
  admin.close()
})

test('an unanswered reconfiguration request has an unknown outcome', async () => {
  const cluster = new FakeCluster()
  for (const address of cluster.configAddresses) serve(cluster, address, () => undefined)
  const admin = newAdmin(cluster, 1_000)
  const error = await cluster.time.until(errorOf(admin.reconfigure(['r2'], 'x')))
  expect(error).toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
  admin.close()
})

test('a change fails at once if the leader is too old for it, although another server is not', async () => {
  const cluster = new FakeCluster()
  for (const address of cluster.configAddresses)
    serve(cluster, address, (m) => {
      if (m.kind === 'getConfig')
        return { kind: 'config', requestId: m.requestId, leader: 'c2', configuration: cluster.configuration }
      return m.kind === 'admin'
        ? { kind: 'adminAnswer', requestId: m.requestId, leader: 'c2', result: null }
        : undefined
    })
  cluster.network.versions.set('c2:1', 16)
  const admin = newAdmin(cluster, 120_000)
  const startedAt = cluster.time.clock.now()
  const error = await cluster.time.until(errorOf(admin.setLeaseReads(false, 'x')))
  expect(error.code).toBe('PROTOCOL_VERSION')
  expect(error.message).toContain('c2:1: runs an older version')
  expect(cluster.time.clock.now() - startedAt).toBeLessThan(2_000)
  admin.close()
})

test('getConfig accepts the answer of any server', async () => {
  const cluster = new FakeCluster()
  cluster.network.kill('c1:1')
  const admin = newAdmin(cluster)
  const configuration = await cluster.time.until(admin.getConfig())
  expect(configuration.members).toEqual(['r1', 'r2', 'r3'])
  admin.close()
})

test('status and hash ask one server, and name it if it is silent', async () => {
  const cluster = new FakeCluster()
  serve(cluster, 'r1:1', (m) =>
    m.kind === 'hash'
      ? { kind: 'hashAnswer', requestId: m.requestId, index: m.index, state: 'done', hash: 'abc' }
      : undefined,
  )
  const admin = newAdmin(cluster, 500)
  expect(await cluster.time.until(admin.hash('r1:1', 5))).toEqual({ index: 5, state: 'done', hash: 'abc' })
  const silent = await cluster.time.until(errorOf(admin.status('r1:1', 'replica')))
  expect(silent).toMatchObject({ code: 'TIMEOUT', message: 'no answer: r1:1: connected, but no answer' })
  const absent = await cluster.time.until(errorOf(admin.status('r9:1', 'replica')))
  expect(absent.code).toBe('UNAVAILABLE')
  expect(absent.message).toContain('r9:1: connection refused')
  admin.close()
})

type Ask = (admin: AdminClient, options: AdminCallOptions) => Promise<unknown>
const QUESTIONS: readonly (readonly [string, Ask])[] = [
  ['getConfig', (admin, options) => admin.getConfig(options)],
  ['getGroup', (admin, options) => admin.getGroup(options)],
  ['status', (admin, options) => admin.status('r1:1', 'replica', options)],
  ['hash', (admin, options) => admin.hash('r1:1', 0, options)],
]
const CHANGES: readonly (readonly [string, Ask])[] = [
  ['reconfigure', (admin, options) => admin.reconfigure(['r2'], 'x', options)],
  ['handover', (admin, options) => admin.handover('r2', 'x', options)],
  ['setLeaseReads', (admin, options) => admin.setLeaseReads(false, 'x', options)],
  ['setAffinity', (admin, options) => admin.setAffinity('auto', 'x', options)],
  ['changeConfigServers', (admin, options) => admin.changeConfigServers({ add: null, remove: 'c1' }, 'x', options)],
]
const CALLS = [
  ...QUESTIONS.map(([name, ask]) => [name, 'not-applied', ask] as const),
  ...CHANGES.map(([name, ask]) => [name, 'unknown', ask] as const),
]

/** Everybody can be reached and says nothing. */
function muteCluster(): FakeCluster {
  const cluster = new FakeCluster()
  for (const address of [...cluster.configAddresses, 'r1:1']) serve(cluster, address, () => undefined)
  return cluster
}

function expectNothingLeft(cluster: FakeCluster, signal: FakeSignal): void {
  expect(cluster.network.links.size).toBe(0)
  expect(cluster.time.pending).toBe(0)
  expect(signal.listeners.size).toBe(0)
}

test.each(CALLS)(
  '%s ends at once when it is aborted after being sent, with the outcome %s',
  async (_, outcome, ask) => {
    const cluster = muteCluster()
    const signal = new FakeSignal()
    const failed = errorOf(ask(newAdmin(cluster), { signal }))
    await cluster.time.run(100)
    const reason = new Error('enough')
    signal.abort(reason)
    const error = await failed
    expect(error).toMatchObject({ name: 'AbortError', code: 'ABORTED', outcome, retryable: false, attempts: 1 })
    expect(error.cause).toBe(reason)
    // What is on its way between two turns is not a link's.
    await cluster.time.run(10)
    expectNothingLeft(cluster, signal)
  },
)

test.each(CALLS)('%s that times out after being sent has the outcome %s', async (_, outcome, ask) => {
  const cluster = muteCluster()
  const signal = new FakeSignal()
  const begunAt = cluster.time.now
  const error = await cluster.time.until(errorOf(ask(newAdmin(cluster), { signal, timeout: '700ms' })))
  expect(error).toMatchObject({ code: 'TIMEOUT', outcome, retryable: outcome === 'not-applied', attempts: 1 })
  expect(cluster.time.now - begunAt).toBe(700)
  await cluster.time.run(10)
  expectNothingLeft(cluster, signal)
})

test.each(CALLS)('%s that reaches no server counts as not sent', async (_name, _outcome, ask) => {
  const cluster = muteCluster()
  for (const address of [...cluster.configAddresses, 'r1:1']) cluster.network.silent.add(address)
  const signal = new FakeSignal()
  const late = await cluster.time.until(errorOf(ask(newAdmin(cluster), { timeout: 50 })))
  expect(late).toMatchObject({ code: 'UNAVAILABLE', outcome: 'not-applied', retryable: true, attempts: 0 })
  const failed = errorOf(ask(newAdmin(cluster), { signal }))
  await cluster.time.run(20)
  signal.abort('enough')
  expect(await failed).toMatchObject({ code: 'ABORTED', outcome: 'not-applied', attempts: 0, cause: 'enough' })
  await cluster.time.run(10)
  expectNothingLeft(cluster, signal)
})

test.each(CALLS)('%s that has ended before it begins asks no server', async (_name, _outcome, ask) => {
  const cluster = muteCluster()
  const admin = newAdmin(cluster)
  const signal = new FakeSignal()
  signal.abort('before')
  const details = { outcome: 'not-applied', attempts: 0 }
  expect(await errorOf(ask(admin, { signal }))).toMatchObject({ ...details, name: 'AbortError', cause: 'before' })
  expect(await errorOf(ask(admin, { timeout: 0 }))).toMatchObject({ ...details, code: 'TIMEOUT', retryable: true })
  const message = `timeout: "soon" is not a valid duration (use milliseconds, or '10s', '5m')`
  const wrong = await errorOf(ask(admin, { timeout: 'soon' }))
  expect(wrong).toMatchObject({ ...details, code: 'INVALID_ARGUMENT', message: message })
  expect(await errorOf(ask(admin, { signal: {} as never }))).toMatchObject({ ...details, code: 'INVALID_ARGUMENT' })
  admin.close()
  expect(await errorOf(ask(admin, {}))).toMatchObject({ ...details, code: 'CLOSED' })
  expect(cluster.network.dials).toEqual([])
  expectNothingLeft(cluster, signal)
})

test.each(CALLS)('%s ends when its client closes, with the outcome %s', async (_, outcome, ask) => {
  const cluster = muteCluster()
  const admin = newAdmin(cluster)
  const failed = errorOf(ask(admin, {}))
  await cluster.time.run(100)
  admin.close()
  expect(await failed).toMatchObject({ code: 'CLOSED', outcome, retryable: false })
  await cluster.time.run(10)
  expectNothingLeft(cluster, new FakeSignal())
})

test('an abort ends the pause between two admin requests', async () => {
  const cluster = new FakeCluster()
  const knowsNothing = (m: Message): Message | undefined =>
    m.kind === 'getConfig' ? { kind: 'config', requestId: m.requestId, leader: '', configuration: null } : undefined
  for (const address of cluster.configAddresses) serve(cluster, address, knowsNothing)
  const signal = new FakeSignal()
  const failed = errorOf(newAdmin(cluster).getConfig({ signal }))
  while (cluster.network.dials.length < 3 || cluster.network.links.size > 0) await cluster.time.run(1)
  signal.abort('enough')
  expect(await failed).toMatchObject({ code: 'ABORTED', cause: 'enough' })
  expectNothingLeft(cluster, signal)
})

test('an abort or a close after the first admin request starts no pause', async () => {
  for (const ends of ['ABORTED', 'CLOSED']) {
    const cluster = muteCluster()
    const signal = new FakeSignal()
    const admin = newAdmin(cluster, 30_000)
    const failed = errorOf(admin.getConfig({ signal }))
    // The fourth: what comes between two questions has become long.
    while (cluster.network.dials.length < 4 || cluster.network.links.size === 0) await cluster.time.run(1)
    await cluster.time.run(100)
    if (ends === 'ABORTED') signal.abort('enough')
    else admin.close()
    const endedAt = cluster.time.now
    expect(await cluster.time.until(failed)).toMatchObject({ code: ends, outcome: 'not-applied' })
    expect(cluster.time.now).toBe(endedAt)
    await cluster.time.run(10)
    expectNothingLeft(cluster, signal)
  }
})

test('an admin call times out even if its timer fires early', async () => {
  const cluster = new FakeCluster()
  serve(cluster, 'c1:1', () => undefined)
  // Timers of Node may be early by less than a millisecond.
  const { clock } = cluster.time
  const admin = new AdminClient(
    { configServers: ['c1:1'], group: 'main' },
    {
      clock: { ...clock, after: (ms, run) => clock.after(Math.max(0, ms - 0.5), run) },
      random: cluster.random,
      configDialer: cluster.network.dialer<ClientToConfig, ConfigToClient>(),
      replicaDialer: cluster.network.dialer<ClientToReplica, ReplicaToClient>(),
    },
  )
  const late = await cluster.time.until(errorOf(admin.getConfig({ timeout: '700ms' })))
  expect(late).toMatchObject({ code: 'TIMEOUT', attempts: 1 })
  expect(cluster.network.dials.length).toBe(1)
})

test('an admin client keeps the process alive from its first open call to its last', async () => {
  const cluster = muteCluster()
  const reported: boolean[] = []
  const admin = newAdmin(cluster, 5_000, (busy) => reported.push(busy))
  const both = [errorOf(admin.hash('r1:1', 0, { timeout: 50 })), errorOf(admin.hash('r1:1', 0, { timeout: 100 }))]
  await cluster.time.run(60)
  expect(reported).toEqual([true])
  await cluster.time.until(Promise.all(both))
  expect(reported).toEqual([true, false])
})

test('invalid arguments are named, and nothing is sent', async () => {
  const cluster = muteCluster()
  const admin = newAdmin(cluster)
  const misspelt = await errorOf(admin.getGroup({ timeOut: 1 } as never))
  expect(misspelt).toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: 'unknown option "timeOut"; the options are signal and timeout',
  })
  for (const options of [5_000, 'soon', [], { timeout: null }, { timeout: {} }, { signal: null }] as never[]) {
    expect(await errorOf(admin.status('r1:1', 'replica', options))).toMatchObject({ code: 'INVALID_ARGUMENT' })
  }
  for (const adminId of [undefined, '', { timeout: 1 }, 'x'.repeat(65)] as never[]) {
    const unnamed = await errorOf(admin.reconfigure(['r1'], adminId))
    expect(unnamed).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
    expect(unnamed.message).toContain('adminId')
  }
  expect(cluster.network.dials).toEqual([])
})

test('config servers that all answer late are dialed once each, and the first answer counts', async () => {
  const cluster = new FakeCluster()
  const asked: string[] = []
  const state = genesisState('main', 'cluster', [{ id: 'c1', storeId: 's1', address: 'c1:1' }], 3, DEFAULT_PARAMS)
  for (const address of cluster.configAddresses)
    cluster.network.servers.set(address, {
      kind: 'client-config',
      onMessage: (link, message) => {
        if (message.kind !== 'getGroup') return
        asked.push(address)
        const answer = { kind: 'groupAnswer', requestId: message.requestId, leader: '', state }
        cluster.time.clock.after(4_500, () => link.reply(answer as Message))
      },
    })
  expect(await cluster.time.until(newAdmin(cluster, 10_000).getGroup())).toMatchObject({ state })
  expect(asked).toEqual(cluster.configAddresses)
  expect(cluster.network.links.size).toBe(0)
})
