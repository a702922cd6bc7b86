// Sessions and caches are named by numbers that anybody can guess: only the token that opened them
// may use them.
import { decodeWriteReply, encodePut } from '@coppice/vkv/core'
import {
  decodeAcquireReply,
  decodeCacheOpened,
  decodeDone,
  decodeKeepAliveReply,
  decodeKeepReply,
  decodeLeaseReply,
  decodeOpenReply,
  encodeAcquire,
  encodeCacheClose,
  encodeCacheKeep,
  encodeCacheLease,
  encodeCacheOpen,
  encodeEndSession,
  encodeKeepAlive,
  encodeOpenSession,
  END_CLOSED,
  END_REVOKED,
  KEEP_DONE,
  KEEP_UNKNOWN,
  LEASE_GRANTED,
  LEASE_UNKNOWN,
} from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { bytes, DrivenMachine } from '../../../support/machine-help.ts'

const OWN = { serial: 7, scopes: ['read', 'write', 'lock'] } as const
const OTHER = { ...OWN, serial: 8 }
const ADMIN = { serial: 9, scopes: ['lock', 'admin'] } as const

function withSession() {
  const m = new DrivenMachine()
  return { m, session: decodeOpenReply(m.apply(encodeOpenSession(1_000, bytes('app')), OWN))! }
}

test('the session of another access token is not found', () => {
  const { m, session } = withSession()
  expect(decodeDone(m.apply(encodeEndSession(session, END_CLOSED), OTHER))).toBe(false)
  expect(decodeDone(m.apply(encodeEndSession(session, END_REVOKED), OTHER))).toBe(false)
  expect(decodeKeepAliveReply(m.apply(encodeKeepAlive([session]), OTHER))).toEqual([session])
  const bound = encodePut(bytes('k'), bytes('v'), {}, { session })
  expect(decodeWriteReply(m.apply(bound, OTHER))).toEqual({ kind: 'sessionEnded', session })
  expect(decodeKeepAliveReply(m.apply(encodeKeepAlive([session]), OWN))).toEqual([])
  expect(decodeWriteReply(m.apply(bound, OWN))).toMatchObject({ kind: 'ok' })
})

test('the session of another token keeps no place in a queue', () => {
  const { m, session } = withSession()
  m.apply(encodeAcquire(bytes('l'), bytes('holder'), 500, 0))
  const wait = encodeAcquire(bytes('l'), bytes('waiter'), 500, session)
  expect(decodeAcquireReply(m.apply(wait, OTHER))).toMatchObject({ kind: 'busy' })
  expect(decodeAcquireReply(m.apply(wait, OWN))).toMatchObject({ kind: 'queued' })
})

test('a session can be ended by its owner, an administrator, or a caller that needs no token', () => {
  for (const asker of [OWN, ADMIN, undefined]) {
    const { m, session } = withSession()
    expect(decodeDone(m.apply(encodeEndSession(session, END_REVOKED), asker))).toBe(true)
    expect(m.machine.sessions.bound.count).toBe(0)
  }
})

test('any token may use a session that was opened without one', () => {
  const m = new DrivenMachine()
  const session = decodeOpenReply(m.apply(encodeOpenSession(1_000, bytes('app'))))!
  expect(decodeKeepAliveReply(m.apply(encodeKeepAlive([session]), OTHER))).toEqual([])
})

test('the cache of another token is invisible, also after a reload', () => {
  const first = new DrivenMachine()
  const holder = decodeCacheOpened(first.apply(encodeCacheOpen(1_000), OWN))
  const m = first.reloaded()
  m.apply(encodeCacheClose(holder), OTHER)
  expect(decodeKeepReply(m.apply(encodeCacheKeep(holder), OTHER)).status).toBe(KEEP_UNKNOWN)
  expect(decodeLeaseReply(m.apply(encodeCacheLease(holder, bytes('k')), OTHER)).status).toBe(LEASE_UNKNOWN)
  expect(decodeKeepReply(m.apply(encodeCacheKeep(holder), OWN)).status).toBe(KEEP_DONE)
  expect(decodeLeaseReply(m.apply(encodeCacheLease(holder, bytes('k')), OWN)).status).toBe(LEASE_GRANTED)
})

test('an expired cache or session leaves nothing behind', () => {
  const { m } = withSession()
  m.apply(encodeCacheOpen(1_000), OWN)
  expect(m.machine.sessions.bound.count).toBe(2)
  m.passTo(2_000)
  expect(m.machine.sessions.bound.count).toBe(0)
})
