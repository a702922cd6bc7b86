// Who may do what (PROTOCOL 10), at replicas that run, lag, lack leases, are left out or learn.
import { MAX_RECORD_BYTES, NEWEST_PROTOCOL, storedScopesOf } from '@coppice/protocol'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { packed } from '../../../support/clerk.ts'
import { CounterMachine } from '../../../support/counter-machine.ts'
import { change, startCluster } from '../../../support/setup.ts'
import { hashOf, operator, program, type User } from '../../../support/token-user.ts'

const MEMBERS = ['a', 'b', 'c']
const revokedRefusal = { kind: 'refused', reason: 'denied', message: 'token app was revoked' }

describe('a token', () => {
  test('a token works at all members until it is revoked', () => {
    const s = startCluster()
    const admin = operator(s)
    expect(admin.create('app')).toMatchObject({ result: { ok: true, tokens: [{ id: 'app', revoked: false }] } })
    const app = program(s, 'app')
    const clerkId = app.register()
    expect(app.add(clerkId, 1)).toMatchObject({ kind: 'replies' })
    for (const id of MEMBERS) expect(app.read(id)).toMatchObject({ kind: 'readReplies' })
    expect(admin.revoke('app')).toMatchObject({ result: { ok: true, tokens: [{ revoked: true }] } })
    expect(app.add(clerkId, 2)).toMatchObject(revokedRefusal)
    // What it did is told again to nobody.
    expect(app.add(clerkId, 1)).toMatchObject(revokedRefusal)
    for (const id of MEMBERS) expect(app.read(id, 1, true)).toMatchObject(revokedRefusal)
  })

  test('a token expires by log time', () => {
    const s = startCluster()
    operator(s).create('app', { ttlMs: 5_000 })
    const app = program(s, 'app')
    const clerkId = app.register()
    app.watch('b')
    expect(app.add(clerkId, 1)).toMatchObject({ kind: 'replies' })
    expect(s.c.run(6_000, () => app.received.some(({ message }) => message.kind === 'watchEnd'))).toBe(true)
    expect(app.received.at(-1)!.message).toMatchObject({ reason: 'denied' })
    expect(app.add(clerkId, 2)).toMatchObject({ reason: 'denied', message: 'token app has expired' })
    expect(app.read('c')).toMatchObject({ reason: 'denied' })
  })

  test.each(['revoked', 'expired'])('each member tells an idle client once that its token is %s', (why) => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app', { ttlMs: why === 'expired' ? 5_000 : null })
    admin.create('other')
    const [app, other] = [program(s, 'app'), program(s, 'other')]
    if (why === 'revoked') admin.revoke('app')
    s.c.run(10_000)
    admin.create('third')
    s.c.run(1_000)
    const denial = { kind: 'denied', requestId: 0, why }
    expect(app.notices).toMatchObject(MEMBERS.map(() => denial))
    expect(other.notices).toEqual([])
    const returning = program(s, 'app')
    returning.ask('b', { kind: 'attach', epoch: 1 })
    expect(returning.notices[0]).toMatchObject(denial)
  })

  test('a token without the write scope can only read', () => {
    const s = startCluster()
    operator(s).create('reader', { scopes: ['read'] })
    const reader = program(s, 'reader')
    const clerkId = reader.register()
    expect(reader.add(clerkId, 1)).toMatchObject({ reason: 'denied', count: 1, expected: 1, firstId: 1 })
    expect(reader.read('b')).toMatchObject({ kind: 'readReplies' })
    expect(reader.tokens(null)).toMatchObject({ kind: 'denied', why: 'scope' })
  })

  test('the query of a token without the read scope does not reach the state machine', () => {
    const s = startCluster()
    operator(s).create('writer', { scopes: ['write'] })
    const validate = vi.spyOn(CounterMachine.prototype, 'validateQuery')
    onTestFinished(() => validate.mockRestore())
    expect(program(s, 'writer').read('b')).toMatchObject({ reason: 'denied' })
    expect(validate).not.toHaveBeenCalled()
    expect(operator(s).read('b')).toMatchObject({ kind: 'readReplies' })
    expect(validate).toHaveBeenCalledTimes(1)
  })

  test('an unknown token is refused everywhere, with the reason', () => {
    const s = startCluster()
    const stranger = program(s, '')
    const guest = program(s, 'guess')
    const status = { kind: 'status', requestId: 1 } as const
    for (const id of MEMBERS) {
      expect(stranger.read(id)).toMatchObject({ reason: 'denied', message: expect.stringContaining('COPPICE_TOKEN') })
      expect(guest.read(id)).toMatchObject({
        reason: 'denied',
        message: expect.stringContaining('the token is not known'),
      })
      expect(stranger.ask(id, status)).toMatchObject({ kind: 'denied', why: 'missing' })
      expect(guest.ask(id, status)).toMatchObject({ kind: 'denied', why: 'unknown' })
    }
    expect(guest.register()).toBe(0)
  })

  test('the sessions of a token are closed to other tokens', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app')
    admin.create('other')
    const app = program(s, 'app')
    const clerkId = app.register()
    app.add(clerkId, 1)
    const other = program(s, 'other')
    expect(other.add(clerkId, 1)).toMatchObject({ reason: 'sessionExpired' })
    // Nor may it stand in the way of what waits.
    const large = { kind: 'requests', clerkId, firstRequestId: 2, firstIncomplete: 2, count: 1 } as const
    expect(other.ask('a', { ...large, ops: largeOps() })).toMatchObject({ reason: 'sessionExpired' })
    expect(app.add(clerkId, 2)).toMatchObject({ kind: 'replies' })
  })

  test('after a rotation only the newest two secrets are valid, and no older one returns', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app')
    const rotate = (secret: string) => admin.tokens({ kind: 'rotate', id: 'app', hash: hashOf(secret) })
    expect(rotate('second')).toMatchObject({ result: { ok: true, tokens: [{ secrets: 2 }] } })
    expect(program(s, 'app').read('b')).toMatchObject({ kind: 'readReplies' })
    rotate('third')
    expect(rotate('app')).toMatchObject({ result: { ok: false } })
    expect(program(s, 'app').read('b')).toMatchObject({ reason: 'denied' })
    for (const secret of ['second', 'third'])
      expect(program(s, secret).read('b')).toMatchObject({ kind: 'readReplies' })
  })

  test('the name of an ended token can be reused, but not its secret', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app')
    expect(admin.create('app')).toMatchObject({ result: { ok: true } })
    admin.revoke('app')
    expect(admin.create('app')).toMatchObject({ result: { ok: false, message: 'token app was revoked' } })
    expect(admin.create('app', { hash: hashOf('new') })).toMatchObject({ result: { ok: true } })
    expect(program(s, 'app').read('a')).toMatchObject(revokedRefusal)
    expect(program(s, 'new').read('a')).toMatchObject({ kind: 'readReplies' })
  })

  test('a join token is used up, and each use counts once', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('join', { scopes: ['join'], uses: 2 })
    const use = (name: string) => admin.tokens({ kind: 'use', hash: hashOf('join'), use: name })
    expect(use('x')).toMatchObject({ result: { ok: true, ordinal: 1, tokens: [{ usesLeft: 1 }] } })
    expect(use('x')).toMatchObject({ result: { ok: true, ordinal: 1, tokens: [{ usesLeft: 1 }] } })
    expect(use('y')).toMatchObject({ result: { ok: true, ordinal: 2 } })
    expect(use('z')).toMatchObject({ result: { ok: false, ordinal: 0 } })
    expect(program(s, 'join').read('a')).toMatchObject({ reason: 'denied' })
  })
})

describe('a token that reaches every group', () => {
  const KINDS: Record<string, Parameters<User['create']>[1]> = {
    admin: { scopes: ['admin'] },
    hosts: { scopes: ['join'] },
    prometheus: storedScopesOf({ scopes: ['metrics'], prefixes: [] }),
  }

  test.each(Object.keys(KINDS))('another admin of main can revoke the token %s, but gets no secret of it', (id) => {
    const s = startCluster()
    operator(s).create('team', { scopes: ['admin'] })
    operator(s).create(id, KINDS[id])
    const team = program(s, 'team')
    const denied = { kind: 'denied', why: 'scope', message: expect.stringContaining('reaches every group') }
    expect(team.tokens({ kind: 'rotate', id, hash: hashOf('mine') })).toMatchObject(denied)
    expect(team.revoke(id)).toMatchObject({ result: { ok: true } })
    expect(team.create(id, { ...KINDS[id], hash: hashOf('mine') })).toMatchObject(denied)
    expect(team.create('colleague', { scopes: ['admin'] })).toMatchObject({ result: { ok: true } })
  })

  test('the token named admin creates such tokens, and rotates itself', () => {
    const s = startCluster()
    operator(s).create('admin', KINDS['admin'])
    const admin = program(s, 'admin')
    for (const id of ['hosts', 'prometheus'])
      expect(admin.create(id, KINDS[id])).toMatchObject({ result: { ok: true } })
    expect(admin.tokens({ kind: 'rotate', id: 'admin', hash: hashOf('next') })).toMatchObject({ result: { ok: true } })
  })
})

describe('a guess', () => {
  test('a guess of a join secret is not written to the log', () => {
    const s = startCluster()
    const admin = operator(s)
    const { nextIndex } = s.c.view('a')
    const guess = { kind: 'use', hash: hashOf('guess'), use: 'x' } as const
    expect(admin.tokens(guess)).toMatchObject({ result: { ok: false, message: 'this secret is unknown here' } })
    s.c.run(500)
    expect(s.c.view('a').nextIndex).toBe(nextIndex)
  })
})

describe('a flood of questions', () => {
  test('a flood of questions at a spare reaches the members only in part, and ends with it', () => {
    const s = startCluster({ ids: ['a', 'b', 'c', 'd'], members: MEMBERS })
    operator(s).create('app')
    const asked = () => s.c.sent.filter(({ to, message }) => to === 'b' && message.kind === 'askAccess').length
    const stranger = program(s, 'guess')
    for (let requestId = 1; requestId <= 3_000; requestId++)
      s.c.input('d', {
        kind: 'client',
        connection: stranger.connection,
        version: NEWEST_PROTOCOL,
        message: { kind: 'status', requestId },
      })
    expect(asked()).toBe(1_000)
    s.c.run(500)
    expect(stranger.received.length).toBe(3_000)
    expect(program(s, 'app').ask('d', { kind: 'getConfig', requestId: 1, group: 'main' })).toMatchObject({
      configuration: { members: expect.anything() },
    })
  })
})

describe('a primary that is left out', () => {
  test('a replica does not call a new token unknown', () => {
    const s = startCluster()
    for (const id of ['b', 'c', 'c1']) {
      s.c.cut.add(`${id}>a`)
      s.c.cut.add(`a>${id}`)
    }
    change(s, ['b', 'c'], 10_000)
    expect(operator(s).create('app', {}, 'b')).toMatchObject({ result: { ok: true } })
    const app = program(s, 'app')
    expect(app.read('b')).toMatchObject({ kind: 'readReplies' })
    expect(app.read('a')).toMatchObject({ kind: 'refused', reason: 'retry' })
  })
})

describe('once revoke has returned', () => {
  test('watchers receive no change, and are told why', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app')
    const watchers = MEMBERS.map((id) => {
      const watcher = program(s, 'app')
      watcher.watch(id)
      return watcher
    })
    const writer = operator(s)
    const clerkId = writer.register()
    writer.add(clerkId, 1)
    s.c.run(100)
    const reported = () => watchers.map((w) => w.received.filter(({ message }) => message.kind === 'changes').length)
    expect(Math.min(...reported())).toBeGreaterThan(0)
    // While writes go on.
    for (let id = 2; id < 40; id++) writer.say('a', request(clerkId, id))
    admin.revoke('app')
    const before = reported()
    for (let id = 40; id < 80; id++) writer.say('a', request(clerkId, id))
    s.c.run(500)
    expect(reported()).toEqual(before)
    for (const [i, watcher] of watchers.entries()) {
      expect(watcher.received.at(-1)!.message).toMatchObject({ kind: 'watchEnd' })
      watcher.watch(MEMBERS[i]!, 1)
      expect(watcher.received.at(-1)!.message).toMatchObject({ kind: 'watchEnd', reason: 'denied' })
    }
  })

  test.each([true, false])('a removed member serves no reads, not even stale (leases: %s)', (leases) => {
    const s = startCluster({ leases, params: { leaseReads: leases } })
    const admin = operator(s)
    admin.create('app')
    const app = program(s, 'app')
    const clerkId = app.register()
    app.add(clerkId, 1)
    expect(app.read('c', 1, true)).toMatchObject({ kind: 'readReplies' })
    for (const id of ['a', 'b', 'c1']) {
      s.c.cut.add(`${id}>c`)
      s.c.cut.add(`c>${id}`)
    }
    change(s, ['a', 'b'], 10_000)
    expect(admin.revoke('app')).toMatchObject({ result: { ok: true } })
    for (const stale of [true, false]) expect(app.read('c', 1, stale)).not.toMatchObject({ kind: 'readReplies' })
    app.watch('c', 1)
    s.c.run(2_000)
    expect(app.received.filter(({ from, message }) => from === 'c' && message.kind === 'changes')).toEqual([])
    expect(app.ask('c', { kind: 'getConfig', requestId: 1, group: 'main' })).toMatchObject({ configuration: null })
    expect(app.ask('c', { kind: 'status', requestId: 2 })).toMatchObject({ status: { id: 'c', address: '', epoch: 0 } })
  })

  test('the ping round of a departed watcher does not count for a later one', () => {
    const s = startCluster({ leases: false, params: { leaseReads: false } })
    const admin = operator(s)
    admin.create('app')
    const clerkId = admin.register()
    // Both are told one change, and have no room for more.
    const [first, second] = [program(s, 'app'), program(s, 'app')]
    for (const watcher of [first, second]) watcher.watch('c', 0, 1)
    for (let id = 1; id < 5; id++) admin.add(clerkId, id)
    s.c.run(100)
    const version = NEWEST_PROTOCOL
    const credit = { kind: 'credit', watchId: 1, bytes: 1_000 } as const
    const say = ({ connection }: typeof first, message: typeof credit | { kind: 'unwatch'; watchId: number }) =>
      s.c.input('c', { kind: 'client', connection, version, message })
    const pings = () => s.c.sent.filter(({ from, message }) => from === 'c' && message.kind === 'ping').length
    const before = pings()
    say(first, credit)
    expect(s.c.run(100, () => pings() > before)).toBe(true)
    say(first, { kind: 'unwatch', watchId: 1 })
    s.c.run(50)
    for (const id of ['a', 'b', 'c1']) {
      s.c.cut.add(`${id}>c`)
      s.c.cut.add(`c>${id}`)
    }
    change(s, ['a', 'b'], 500)
    expect(admin.revoke('app')).toMatchObject({ result: { ok: true } })
    const reported = second.received.length
    say(second, credit)
    s.c.run(100)
    expect(second.received.slice(reported)).toEqual([])
  })

  test('a removed primary repeats no answer', () => {
    const s = startCluster()
    const admin = operator(s)
    admin.create('app')
    const app = program(s, 'app')
    const clerkId = app.register()
    app.add(clerkId, 1)
    for (const id of ['b', 'c', 'c1']) {
      s.c.cut.add(`${id}>a`)
      s.c.cut.add(`a>${id}`)
    }
    change(s, ['b', 'c'], 10_000)
    expect(admin.revoke('app', 'b')).toMatchObject({ result: { ok: true } })
    expect(app.add(clerkId, 1)).toBeUndefined()
    expect(app.register()).toBe(0)
    expect(app.add(clerkId, 2)).toBeUndefined()
    expect(app.add(clerkId, 2, 1, 'b')).toMatchObject(revokedRefusal)
  })
})

describe('who keeps no tokens', () => {
  test('members tell a config server what a token allows', () => {
    const s = startCluster()
    operator(s).create('app')
    const verdicts: unknown[] = []
    const before = s.c.onConfig
    s.c.onConfig = (from, message) => {
      const output: { kind: string } = message
      if (output.kind === 'access') verdicts.push(message)
      else before(from, message)
    }
    const ask = (hash: string, scope: 'admin' | null) => {
      verdicts.length = 0
      s.config.send('b', { kind: 'askAccess', group: 'main', question: 1, hash, scope })
      s.c.run(500, () => verdicts.length > 0)
      return verdicts[0]
    }
    expect(ask(hashOf('app'), null)).toMatchObject({ verdict: 'allowed' })
    expect(ask(hashOf('app'), 'admin')).toMatchObject({ verdict: 'denied', why: 'scope' })
    expect(ask(hashOf('guess'), null)).toMatchObject({ verdict: 'denied', why: 'unknown' })
    expect(ask('', null)).toMatchObject({ verdict: 'denied', why: 'missing' })
  })

  test('a spare has the members check a token before it reports its status', () => {
    const s = startCluster({ ids: ['a', 'b', 'c', 'd'], members: MEMBERS })
    operator(s).create('app')
    const status = { kind: 'status', requestId: 1 } as const
    expect(program(s, 'app').ask('d', status)).toMatchObject({ kind: 'statusAnswer' })
    expect(program(s, 'guess').ask('d', status)).toMatchObject({ kind: 'denied', why: 'unknown' })
  })
})

describe('the table of tokens', () => {
  test('tokens survive snapshots and restarts', () => {
    const s = startCluster({ ids: ['a', 'b', 'c', 'd'], members: MEMBERS, snapshotEveryBytes: 2_000 })
    const admin = operator(s)
    admin.create('gone')
    admin.create('app')
    admin.revoke('gone')
    const app = program(s, 'app')
    const clerkId = app.register()
    for (let id = 1; id < 200; id++) app.add(clerkId, id)
    s.c.run(500)
    expect(s.c.view('b').base).toBeGreaterThan(100)
    change(s, ['a', 'b', 'd'], 10_000)
    s.c.run(200)
    s.c.crash('b')
    s.c.start('b')
    s.c.run(500)
    for (const id of ['b', 'd']) {
      expect(s.c.view(id).stateHash()).toBe(s.c.view('a').stateHash())
      expect(program(s, 'app').read(id)).toMatchObject({ kind: 'readReplies' })
      expect(program(s, 'gone').read(id)).toMatchObject({ reason: 'denied', message: 'token gone was revoked' })
    }
    change(s, ['d', 'b'], 10_000)
    expect(program(s, 'gone').add(clerkId, 200, 1, 'd')).toMatchObject({ reason: 'denied' })
    expect(app.add(clerkId, 200, 1, 'd')).toMatchObject({ kind: 'replies' })
  })

  test('no token is created while a member is too old, or in an open cluster', () => {
    const s = startCluster({ newestLogFormat: 2 })
    expect(operator(s).create('app')).toMatchObject({ result: { ok: false } })
    const open = startCluster()
    const anybody = operator(open)
    open.c.shows(anybody.connection, { kind: 'anybody', lacks: 'tls' })
    expect(anybody.create('app')).toMatchObject({ kind: 'denied' })
    expect(anybody.ask('a', { kind: 'status', requestId: 1 })).toMatchObject({ status: { lacking: 1 } })
  })
})

/** Larger than a record of small ones. */
function largeOps() {
  const op = new Uint8Array(MAX_RECORD_BYTES + 1)
  op.set([1, 1])
  return packed([op])
}

function request(clerkId: number, id: number) {
  const buffer = Uint8Array.of(2, 0, 0, 0, 1, 1)
  const ops = { buffer, start: 0, end: buffer.length }
  return { kind: 'requests', clerkId, firstRequestId: id, firstIncomplete: id, count: 1, ops } as const
}
