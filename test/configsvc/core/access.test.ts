// Who may ask a config server what (PROTOCOL 10): it keeps no tokens and asks the members.
import { NO_TOKEN } from '@coppice/protocol'
import type { Caller, ConfigToClient } from '@coppice/protocol'
import { describe, expect, it } from 'vitest'
import { Network } from '../support/network.ts'

const HASH = 'a'.repeat(64)
const TOKEN: Caller = { kind: 'token', hash: HASH }
const CONNECTION = 7

/** A cluster whose members know one token, which may read. */
function closed(): Network {
  const net = new Network({ configs: 3, replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  const known = (): boolean => [...net.configs.values()].every(({ core }) => core!.view.chosen('main')!.epoch === 1)
  net.runUntil(known, 1_000, 'config servers that all know the members')
  const message = 'this request needs a token with the scope admin'
  for (const r of net.replicas.values())
    r.judge = (_, scope) =>
      scope === null ? { verdict: 'allowed' } : { verdict: 'denied', why: 'scope' as const, message }
  return net
}

function answersTo(net: Network, connection = CONNECTION): ConfigToClient[] {
  return net.replies.filter((r) => r.connection === connection).map((r) => r.message)
}

function untilAnswered(net: Network, count = 1): ConfigToClient[] {
  net.runUntil(() => answersTo(net).length >= count, 3_000, 'an answer')
  return answersTo(net)
}

const getConfig = { kind: 'getConfig' as const, requestId: 1, group: 'main' }
const admin = { kind: 'admin' as const, requestId: 2, adminId: 'a', group: 'main', to: ['r2', 'r1', 'r3'] }

describe('a config server that is asked by a caller', () => {
  it.each([{ kind: 'anybody', lacks: 'tls' } as const, { kind: 'server' } as const, undefined])(
    'the caller %j is served at once without a token',
    (caller) => {
      const net = closed()
      if (caller !== undefined) net.connect('c1', CONNECTION, caller)
      net.ask('c1', CONNECTION, getConfig)
      expect(answersTo(net)).toMatchObject([{ kind: 'config', configuration: { epoch: 1 } }])
      expect(net.replicas.get('r1')!.questions).toBe(0)
    },
  )

  it('every config server serves a token once a member has allowed it', () => {
    const net = closed()
    for (const [i, id] of ['c1', 'c2', 'c3'].entries()) {
      net.connect(id, CONNECTION, TOKEN)
      net.ask(id, CONNECTION, getConfig)
      expect(answersTo(net)).toHaveLength(i)
      expect(untilAnswered(net, i + 1)[i]).toMatchObject({ kind: 'config', configuration: { epoch: 1 } })
    }
  })

  it('a request outside its scope is denied with the message of the member, and has no effect', () => {
    const net = closed()
    const { id } = net.leader!
    net.connect(id, CONNECTION, TOKEN)
    net.ask(id, CONNECTION, admin)
    expect(untilAnswered(net)).toEqual([
      { kind: 'denied', requestId: 2, why: 'scope', message: 'this request needs a token with the scope admin' },
    ])
    net.runFor(2_000)
    expect(net.main!.members).toEqual(['r1', 'r2', 'r3'])
  })

  it('a caller without a token is denied without asking a member', () => {
    const net = closed()
    net.connect('c1', CONNECTION, { kind: 'token', hash: '' })
    net.ask('c1', CONNECTION, getConfig)
    expect(answersTo(net)).toEqual([{ kind: 'denied', requestId: 1, why: 'missing', message: NO_TOKEN }])
    expect(net.replicas.get('r1')!.questions).toBe(0)
  })

  it('one member that can check a token is enough', () => {
    const net = closed()
    net.crash('r1')
    net.replicas.get('r2')!.judge = () => ({ verdict: 'undecided' })
    net.connect('c1', CONNECTION, TOKEN)
    net.ask('c1', CONNECTION, getConfig)
    expect(untilAnswered(net)).toMatchObject([{ kind: 'config', configuration: {} }])
  })

  it.each([
    [getConfig, { kind: 'config', configuration: null }],
    [
      { ...getConfig, kind: 'getGroup' as const },
      { kind: 'groupAnswer', state: null },
    ],
    [admin, { kind: 'adminAnswer', result: null }],
    [
      { kind: 'status' as const, requestId: 1 },
      { kind: 'statusAnswer', status: { pid: 0, address: '' } },
    ],
  ])('if no member can check the token, %j gets an answer that makes the client retry', (question, answer) => {
    const net = closed()
    for (const r of net.replicas.values()) r.judge = () => ({ verdict: 'undecided' })
    net.connect('c1', CONNECTION, TOKEN)
    net.ask('c1', CONNECTION, question)
    expect(untilAnswered(net)).toMatchObject([answer])
  })

  it('an earlier answer about a token does not decide later requests', () => {
    const net = closed()
    net.connect('c1', CONNECTION, TOKEN)
    net.ask('c1', CONNECTION, getConfig)
    // The token is revoked once the question has been answered, and before the answer is here.
    net.runUntil(() => net.replicas.get('r1')!.questions > 0)
    for (const r of net.replicas.values()) r.judge = () => ({ verdict: 'denied', why: 'revoked' })
    net.ask('c1', CONNECTION, { ...getConfig, requestId: 2 })
    expect(untilAnswered(net, 2)).toMatchObject([
      { kind: 'config', requestId: 1 },
      { kind: 'denied', requestId: 2, why: 'revoked' },
    ])
  })

  it('the requests of one turn share their token checks', () => {
    const net = closed()
    net.connect('c1', CONNECTION, TOKEN)
    for (let i = 0; i < 100; i++) net.ask('c1', CONNECTION, { ...getConfig, requestId: i })
    untilAnswered(net, 100)
    expect(net.replicas.get('r1')!.questions).toBe(2)
  })

  it('a caller that disconnects during the check changes nothing', () => {
    const net = closed()
    for (const r of net.replicas.values()) r.judge = () => ({ verdict: 'allowed' })
    const { id } = net.leader!
    net.connect(id, CONNECTION, TOKEN)
    net.ask(id, CONNECTION, admin)
    net.disconnect(id, CONNECTION)
    net.runFor(3_000)
    expect(net.main!.members).toEqual(['r1', 'r2', 'r3'])
  })

  it('the status counts the clients that a secured cluster would refuse', () => {
    const net = closed()
    net.connect('c1', 1, { kind: 'anybody', lacks: 'tls' })
    net.connect('c1', 2, { kind: 'anybody', lacks: 'token' })
    net.connect('c1', 3, { kind: 'anybody' })
    net.disconnect('c1', 2)
    net.ask('c1', CONNECTION, { kind: 'status', requestId: 1 })
    expect(answersTo(net)).toMatchObject([{ status: { lacking: 1 } }])
  })
})
