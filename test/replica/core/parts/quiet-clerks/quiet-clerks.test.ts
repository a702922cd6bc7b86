// A member serves the clerks that have no other connection (PROTOCOL 6, rules K2 and K3).
import { decodeMessage, encodeMessage, NEWEST_PROTOCOL, type ReplicaToReplica } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { expect, test } from 'vitest'
import {
  encodeKeepAlive,
  encodeOpenSession,
} from '../../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { packed } from '../../../support/clerk.ts'
import { change } from '../../../support/setup.ts'
import { StoreClient } from '../../../support/store-client.ts'
import { operator, program } from '../../../support/token-user.ts'

function start() {
  const { setup: s } = new StoreClient()
  const admin = operator(s)
  const attach = (token: string) => {
    admin.create(token)
    const user = program(s, token)
    user.ask('b', { kind: 'attach', epoch: 1 }, 50)
    return user
  }
  const app = attach('app')
  const clerkId = app.register('b')
  const request = (id: number, operation = encodeKeepAlive([1])) =>
    ({
      kind: 'requests',
      clerkId,
      firstRequestId: id,
      firstIncomplete: id,
      count: 1,
      ops: packed([operation]),
    }) as const
  const lastSent = (kind: string) => s.c.sent.findLast(({ message }) => message.kind === kind)!.message
  const deliver = (id: string, to: string, message: unknown, version = NEWEST_PROTOCOL) => {
    const storeId = `store-${id}`
    s.c.input(to, { kind: 'message', from: { id, storeId, version }, message: message as ReplicaToReplica })
  }
  return { s, admin, attach, app, request, lastSent, deliver }
}

test('a renewal that is forwarded and then sent to the primary runs once', () => {
  const { app, request } = start()
  const reply = app.ask('b', request(1))
  expect(reply).toMatchObject({ kind: 'replies', count: 1 })
  expect(app.ask('a', request(1))).toMatchObject({ minIndex: (reply as { minIndex: number }).minIndex })
})

test('other writes, and the renewals of a client that has not attached, are redirected', () => {
  const { app, request } = start()
  const moved = { reason: 'moved', primary: 'a' }
  expect(app.ask('b', request(1, encodeOpenSession(9_000, Uint8Array.of(1))))).toMatchObject(moved)
  expect(app.ask('c', request(1))).toMatchObject(moved)
})

test('a forwarded renewal cannot use the session of another token', () => {
  const { app, attach, request } = start()
  app.ask('b', request(1))
  expect(attach('other').ask('b', request(1))).toMatchObject({ reason: 'sessionExpired' })
})

test('the primary denies a renewal that was forwarded before its token was revoked', () => {
  const { s, admin, app, request, lastSent, deliver } = start()
  app.ask('b', request(1))
  admin.revoke('app')
  deliver('b', 'a', { ...lastSent('forward'), message: request(2) })
  s.c.run(100)
  expect(app.received.at(-1)!.message).toMatchObject({ reason: 'denied', message: 'token app was revoked' })
})

test('a member tells of new epochs, and names the member that has just joined when it is removed', () => {
  const { s, app } = start()
  for (const members of [
    ['a', 'b'],
    ['a', 'b', 'c'],
    ['a', 'c'],
  ]) {
    change(s, members)
    s.c.run(1_000)
    const expected = members.includes('b') ? { configuration: { members } } : { kind: 'moveTo', member: 'c' }
    expect(app.received.at(-1)!.message).toMatchObject(expected)
  }
})

test.each([null, '', 'abc'])('the token hash %j survives the encoding of a forwarded message', (hash) => {
  const sent = {
    kind: 'forward',
    client: 2 ** 52,
    hash,
    message: { kind: 'register', nonce: new Uint8Array(16) },
  } as const
  expect(decodeMessage(encodeMessage(sent, nodeText), 'replica-replica', nodeText)).toEqual(sent)
})

test.each([
  ['few clerks leaves at once', 256, 5_000, 0, 0],
  ['many clerks sends them away in steps until few are left', 500, 5_000, 250, 1_000],
  ['a fleet keeps time for the handover', 2_000, 5_000, 750, 3_000],
  ['a fleet and a short time limit keeps time for the handover', 2_000, 500, 75, 300],
  ['a fleet and no time leaves at once', 2_000, 0, 0, 0],
])('a stopping member with %s', (_, clerks, withinMs, sentAway, leavesAfterMs) => {
  const { setup: s } = new StoreClient()
  const received = Array.from({ length: clerks }, (): { kind: string }[] => [])
  s.c.onClient = (_server, connection, message) => void received[connection - 10_000]?.push(message)
  for (const i of received.keys()) s.c.client('b', 10_000 + i, { kind: 'attach', epoch: 1 })
  s.c.run(50)
  const isLeaving = () => s.c.events.some(({ name }) => name === 'leaving')
  s.c.input('b', { kind: 'leave', withinMs })
  if (leavesAfterMs > 0) {
    s.c.run(leavesAfterMs - 10)
    expect(isLeaving()).toBe(false)
  }
  s.c.run(20)
  expect(isLeaving()).toBe(true)
  const moved = received.filter((messages) => messages.at(-1)?.kind === 'moveTo')
  expect(moved).toHaveLength(sentAway)
  for (const messages of moved) expect(messages.at(-2)).toEqual({ kind: 'attached', delayMs: 0 })
})
