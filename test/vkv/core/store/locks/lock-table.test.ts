// Locks as operations of the log: owner, fence, expiry by the log's time, queue, and the writes
// they guard.
import { expect, test } from 'vitest'
import {
  decodeManyReply,
  decodeWriteReply,
  encodeCondPut,
  encodeDelete,
  encodeGetMany,
  encodePut,
  type Guard,
} from '@coppice/vkv/core'
import {
  CHANGE_LOCK_HELD,
  CHANGE_LOCK_LEFT,
  decodeAcquireReply,
  decodeDone,
  decodeLockChange,
  decodeOpenReply,
  encodeAcquire,
  encodeOpenSession,
  encodeRelease,
  encodeRenew,
  GRANT_MS,
  STREAM_LOCKS,
} from '@coppice/vkv/internal'
import { bytes, DrivenMachine } from '../../../support/machine-help.ts'

const L = bytes('lock')
const a = bytes('a')
const b = bytes('b')
const c = bytes('c')

class Locks extends DrivenMachine {
  acquire(owner: Uint8Array, session = 0) {
    return decodeAcquireReply(this.apply(encodeAcquire(L, owner, 1_000, session)))
  }
  openSession(ttlMs = 60_000): number {
    return decodeOpenReply(this.apply(encodeOpenSession(ttlMs, bytes('test'))))!
  }
  renew(owner: Uint8Array, fence: number, ttlMs = 1_000) {
    return decodeDone(this.apply(encodeRenew(L, owner, fence, ttlMs)))
  }
  release(owner: Uint8Array, fence: number, session = 0) {
    return decodeDone(this.apply(encodeRelease(L, owner, fence, session)))
  }
  put(fence: number) {
    const guards: Guard[] = [{ lock: L, fence }]
    return decodeWriteReply(this.apply(encodePut(bytes('k'), bytes('v'), { guards }))).kind
  }
}

test('the fencing token of a free lock is the index of the acquisition', () => {
  const m = new Locks()
  m.apply(encodePut(bytes('x'), bytes('y')))
  expect(m.acquire(a)).toEqual({ kind: 'acquired', fence: 2, taken: 'free' })
  expect(m.acquire(b)).toEqual({ kind: 'busy', fence: 2 })
})

test('acquiring a lock again keeps the token and extends the time', () => {
  const m = new Locks()
  m.acquire(a)
  m.now = 600
  expect(m.acquire(a)).toEqual({ kind: 'acquired', fence: 1, taken: 'own' })
  m.now = 1_500
  expect(m.acquire(b).kind).toBe('busy')
})

test('acquiring an expired lock makes the old token stale', () => {
  const m = new Locks()
  m.acquire(a)
  expect(m.put(1)).toBe('ok')
  m.now = 999
  expect(m.acquire(b).kind).toBe('busy')
  m.now = 1_000
  expect(m.acquire(b)).toEqual({ kind: 'acquired', fence: 4, taken: 'expired' })
  expect(m.put(1)).toBe('fenced')
  expect(m.put(4)).toBe('ok')
  expect(m.renew(a, 1)).toBe(false)
  expect(m.release(a, 1)).toBe(false)
  expect(m.put(4)).toBe('ok')
})

test('a renewal keeps the token and moves the expiry', () => {
  const m = new Locks()
  m.acquire(a)
  m.now = 900
  expect(m.renew(a, 1)).toBe(true)
  m.now = 1_899
  expect(m.acquire(b).kind).toBe('busy')
  expect(m.put(1)).toBe('ok')
})

test('only the owner can release a lock', () => {
  const m = new Locks()
  m.acquire(a)
  expect(m.release(b, 1)).toBe(false)
  expect(m.release(a, 9)).toBe(false)
  expect(m.release(a, 1)).toBe(true)
  expect(m.put(1)).toBe('fenced')
  expect(m.machine.counts.locks).toBe(0)
  expect(m.acquire(b)).toMatchObject({ kind: 'acquired', taken: 'free' })
})

test('the next holder learns of an abandonment, also after an uncertain release', () => {
  const m = new Locks()
  m.acquire(a)
  expect(m.renew(a, 1, 0)).toBe(true)
  expect(m.acquire(b)).toMatchObject({ taken: 'expired' })
  // b does not know whether it got it: what a left must still be seen by the next one.
  m.release(b, 0)
  const third = m.acquire(c)
  expect(third).toMatchObject({ kind: 'acquired', taken: 'expired' })
  m.release(c, third.fence)
  expect(m.acquire(a)).toMatchObject({ taken: 'free' })
})

test('a guard with token 0 never holds', () => {
  expect(new Locks().put(0)).toBe('fenced')
})

test('a guard of several locks names the lost one', () => {
  const m = new Locks()
  m.acquire(a)
  const guards = [
    { lock: L, fence: 1 },
    { lock: bytes('other'), fence: 5 },
  ]
  for (const op of [
    encodePut(bytes('k'), bytes('v'), { guards }),
    encodeDelete(bytes('k'), { guards }),
    encodeCondPut(bytes('k'), undefined, bytes('v'), guards),
  ]) {
    expect(decodeWriteReply(m.apply(op))).toEqual({ kind: 'fenced', guard: 1, fence: 0 })
  }
  expect(decodeManyReply(m.read(encodeGetMany([bytes('k')], guards)).reply)).toEqual({
    kind: 'fenced',
    guard: 1,
    fence: 0,
  })
})

test('the entry that releases a lock grants it to the first waiter', () => {
  const m = new Locks()
  const session = m.openSession()
  const held = m.acquire(a)
  expect(m.acquire(b, session)).toEqual({ kind: 'queued', fence: held.fence, place: 3, index: 3 })
  expect(m.acquire(c, session)).toMatchObject({ kind: 'queued', place: 4 })
  // Asked again it has the place that it had.
  expect(m.acquire(b, session)).toMatchObject({ kind: 'queued', place: 3, index: 5 })
  m.release(a, held.fence)
  // The fence is the index of the release, and the old one is stale from there on.
  expect(m.put(held.fence)).toBe('fenced')
  expect(m.acquire(a, 0)).toEqual({ kind: 'busy', fence: 6 })
  expect(m.renew(b, 6)).toBe(true)
  expect(m.put(6)).toBe('ok')
})

test('an unconfirmed grant passes to the next waiter', () => {
  const m = new Locks()
  const session = m.openSession()
  const held = m.acquire(a)
  m.acquire(b, session)
  m.acquire(c, session)
  m.release(a, held.fence)
  const granted = m.index
  m.passTo(GRANT_MS - 1)
  expect(m.acquire(a)).toEqual({ kind: 'busy', fence: granted })
  m.passTo(GRANT_MS)
  const next = m.index
  expect(next).toBeGreaterThan(granted + 1)
  expect(m.renew(b, granted)).toBe(false)
  // b never held it, so nothing was left half done.
  expect(m.acquire(c)).toEqual({ kind: 'acquired', fence: next, taken: 'free' })
})

test('a tick grants an expired lock to the next waiter, and says that it expired', () => {
  const m = new Locks()
  const session = m.openSession()
  m.acquire(a)
  m.acquire(b, session)
  m.passTo(1_000)
  const tick = m.index
  expect(m.acquire(b)).toEqual({ kind: 'acquired', fence: tick, taken: 'expired' })
})

test('places in a queue lapse when their session ends', () => {
  const m = new Locks()
  const dying = m.openSession(1_500)
  const living = m.openSession()
  const held = m.acquire(a)
  m.acquire(b, dying)
  m.acquire(c, living)
  m.renew(a, held.fence, 10_000)
  m.passTo(2_000)
  m.release(a, held.fence)
  expect(m.acquire(c)).toMatchObject({ kind: 'acquired', fence: m.index - 1 })
  expect(m.acquire(b, dying)).toMatchObject({ kind: 'noSession' })
})

test('ticks remove thousands of places of an ended session', () => {
  const m = new Locks()
  const dying = m.openSession(1_500)
  const held = m.acquire(a)
  m.renew(a, held.fence, 60_000)
  for (let i = 0; i < 3_000; i++) expect(m.acquire(bytes(`w${i}`), dying).kind).toBe('queued')
  const before = m.index
  m.passTo(5_000)
  // A bounded number each: it took several.
  expect(m.index - before).toBeGreaterThanOrEqual(3)
  const swept = m.changes.filter((change) => change.stream === STREAM_LOCKS && change.kind === CHANGE_LOCK_LEFT)
  expect(swept).toHaveLength(3_000)
  expect(m.release(a, held.fence)).toBe(true)
  expect(m.machine.counts.locks).toBe(0)
})

test('a waiter that withdraws leaves nothing behind', () => {
  const m = new Locks()
  const session = m.openSession()
  const held = m.acquire(a)
  m.acquire(b, session)
  m.acquire(c, session)
  m.release(b, 0, session)
  m.release(a, held.fence)
  expect(m.release(b, 0, session)).toBe(false)
  // One that does not know that it was given the lock gives that back too.
  expect(m.release(c, 0, session)).toBe(true)
  expect(m.machine.counts.locks).toBe(0)
})

test('the value of the holder is reported with the lock', () => {
  const m = new Locks()
  const held = decodeAcquireReply(m.apply(encodeAcquire(L, a, 1_000, 0, bytes('first'))))
  m.apply(encodeRenew(L, a, held.fence, 1_000))
  m.apply(encodeRenew(L, a, held.fence, 1_000, bytes('second')))
  const reported = m.past
    .filter(({ kind }) => kind === CHANGE_LOCK_HELD)
    .map(({ payload }) => decodeLockChange(payload))
  // A renewal that says nothing new is told to nobody.
  expect(reported.map(({ fence, value }) => [fence, Buffer.from(value).toString()])).toEqual([
    [1, 'first'],
    [1, 'second'],
  ])
})
