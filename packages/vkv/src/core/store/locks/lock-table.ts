// Locks as log operations (PROTOCOL 9). A lock has an owner, a fencing token and an expiry in log time. A free lock is
// acquired at once. If the lock is busy, the caller joins a queue. The log entry that frees the lock (by a release, an
// abandonment or expiry) also grants it to the first waiter. The fencing token is the index of the entry that gave the
// lock to its owner, and renewals do not change the token. A waiter holds the lock only after it has confirmed the
// grant with a renewal. A lock that was granted to a crashed waiter therefore soon passes to the next waiter.
//
// A semaphore's permit is a lock that is granted only while the semaphore has room (permits.ts). Its waiters share the
// queue of the lock NAME/queue with the waiters for that lock itself, which the logs of 0.5.0 contain.
import {
  copyOfRange,
  EMPTY_BYTES as EMPTY,
  Writer,
  sameBytes,
  type Index,
  type LimitUse,
  type Millis,
} from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import { EXPIRY_LOCK, EXPIRY_PLACES, ID_BYTES, writeOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import type { Table } from '../../table/table.ts'
import {
  CHANGE_LOCK_FREE,
  CHANGE_LOCK_GRANTED,
  CHANGE_LOCK_HELD,
  CHANGE_LOCK_LEFT,
  CHANGE_LOCK_QUEUED,
  STREAM_LOCKS,
  writeLockTopic,
} from '../../wire/changes.ts'
import { PLAIN_OWNER_PREFIX } from '../../wire/operations/lock-operations.ts'
import { OP_RENEW, type ParsedOperation } from '../../wire/operations/operations.ts'
import {
  ACQUIRE_BUSY,
  ACQUIRE_FULL,
  ACQUIRE_NO_SESSION,
  ACQUIRE_OK,
  ACQUIRE_QUEUED,
  TAKEN_EXPIRED,
  TAKEN_FREE,
  TAKEN_OWN,
} from '../../wire/replies/replies.ts'
import type { Grace } from '../grace.ts'
import type { Owners } from '../lifetimes/owners.ts'
import { AbandonedLocks } from './abandoned-locks.ts'
import { LockQueue, type Membership, type Waiter } from './lock-queue.ts'
import { decodeLock, encodeLock, FREE, type LockRecord } from './lock-record.ts'
import { awaitedPermit, mayBePermit, PermitWeights, queueOf, waiterFor } from './permits.ts'

/** Maximum number of waiters of one token for all locks together. */
export const MAX_WAITERS = 100_000
/** A waiter must confirm a grant within this much log time, or the lock passes to the next waiter. */
export const GRANT_MS = 3_000
/**
 * When one log entry grants a lock, it skips at most this many waiters whose sessions have ended. A later tick
 * continues with the rest of the queue.
 */
const MAX_PASSED_OVER = 256
/** Maximum number of an ended session's waiters that one tick removes from the lock queues. */
const MAX_SWEPT = 256
/** Maximum number of permits that are granted together. The confirmation or the end of each one grants more. */
const MAX_ADMITTED = 64
/** The expiry of a free lock whose first waiter needs room in a semaphore, for which no tick has to check. */
const AWAITS_ROOM = Number.MAX_SAFE_INTEGER

export class LockTable {
  /** Whether the group's version has plain locks. */
  knowsPlain = false
  readonly table: Table
  readonly abandoned: AbandonedLocks
  readonly #queue: LockQueue
  readonly #weights = new PermitWeights()
  /** Returns whether a session is alive. A waiter whose session has ended is never granted the lock. */
  readonly #lives: (session: Index) => boolean
  readonly #owners: Owners
  readonly #expiries: ExpiryIndex
  readonly #grace: Grace
  readonly #scratch = new Writer(128)
  readonly #payload = new Writer(128)
  readonly #topic = new Writer(128)
  readonly #id = new Uint8Array(ID_BYTES)
  // The context of the entry being applied.
  #index: Index = 0
  #now: Millis = 0
  #changes!: ChangeSink

  readonly #maxWaiters: number

  constructor(
    table: Table,
    waiting: Table,
    grace: Grace,
    lives: (session: Index) => boolean,
    owners: Owners,
    maxWaiters = MAX_WAITERS,
  ) {
    this.#maxWaiters = maxWaiters
    this.table = table
    this.abandoned = new AbandonedLocks(table)
    this.#queue = new LockQueue(waiting)
    this.#expiries = grace.expiries
    this.#grace = grace
    this.#lives = lives
    this.#owners = owners
  }

  /** The number of waiting calls, and its limit. */
  get waiters(): Omit<LimitUse, 'name'> {
    return this.#owners.useOf(this.#queue.counts, this.#maxWaiters)
  }

  /** The first `limit` waiters for a lock from the place `from` on, in order. */
  waitersFor(name: Uint8Array, from: Index, limit: number): Waiter[] {
    const waiters = []
    for (let waiter = this.#queue.first(name, from); waiter !== undefined && waiters.length < limit;) {
      waiters.push(waiter)
      waiter = this.#queue.first(name, waiter.place + 1)
    }
    return waiters
  }

  /** The table of waiters, which snapshots capture together with the locks. */
  get waiting(): Table {
    return this.#queue.table
  }

  /** Rebuilds what is derived from the records, after a snapshot has been loaded. */
  loaded(): void {
    this.abandoned.loaded()
    this.#queue.loaded()
    this.#weights.loaded(this.table)
  }

  /** Sets the log entry to which the following calls belong. */
  at(index: Index, now: Millis, changes: ChangeSink): this {
    this.#index = index
    this.#now = now
    this.#changes = changes
    return this
  }

  acquire(op: ParsedOperation, b: Uint8Array, out: Writer): void {
    const name = copyOfRange(b, op.keyStart, op.keyEnd)
    const me = copyOfRange(b, op.ownerStart, op.ownerEnd)
    const lock = this.#settled(name)
    const until = this.#now + op.ttlMs
    if (lock.fence !== 0 && sameBytes(lock.owner, me)) {
      // The current holder is retrying: return the same fencing token and apply the requested TTL.
      const taken = lock.inherited ? TAKEN_EXPIRED : lock.granted ? TAKEN_FREE : TAKEN_OWN
      this.#hold(name, lock, op, b, until)
      return acquired(out, lock.fence, taken)
    }
    if (!isInUse(lock)) {
      const taken = this.#takenBy(me, lock, until, valueOf(op, b))
      this.#save(name, lock, taken)
      this.#publish(CHANGE_LOCK_HELD, name, taken)
      return acquired(out, this.#index, lock.inherited ? TAKEN_EXPIRED : TAKEN_FREE)
    }
    this.#wait(name, lock, me, op.session, out)
  }

  /** Acquires a permit, or joins the queue of its semaphore. */
  acquirePermit(op: ParsedOperation, b: Uint8Array, out: Writer): void {
    const name = copyOfRange(b, op.keyStart, op.keyEnd)
    const me = copyOfRange(b, op.ownerStart, op.ownerEnd)
    const lock = this.#settled(name)
    const until = this.#now + op.ttlMs
    if (lock.fence !== 0 && sameBytes(lock.owner, me))
      return acquired(out, this.#holdPermit(name, lock, op, b), TAKEN_FREE)
    if (isInUse(lock)) return refused(out, ACQUIRE_BUSY, lock.fence)
    const queue = this.#load(queueOf(name)!)
    if (queue.waiters > 0 || !this.#weights.fits(name)) {
      const waiter = waiterFor(name, me)
      const record = isInUse(queue) ? queue : { ...queue, expiry: AWAITS_ROOM }
      return this.#wait(waiter.name, record, waiter.owner, op.session, out)
    }
    const permit = this.#takenBy(me, { ...FREE, isPermit: true }, until, valueOf(op, b))
    this.#save(name, lock, permit)
    this.#publish(CHANGE_LOCK_HELD, name, permit)
    acquired(out, this.#index, TAKEN_FREE)
  }

  #takenBy(owner: Uint8Array, free: LockRecord, expiry: Millis, value: Uint8Array): LockRecord {
    return { ...free, fence: this.#index, expiry, owner, value, isPlain: this.#asksForPlain(owner) }
  }

  #asksForPlain(owner: Uint8Array): boolean {
    return this.knowsPlain && PLAIN_OWNER_PREFIX.every((byte, i) => owner[i] === byte)
  }

  /** Adds the owner `me` to the lock's queue. If the request has no session, the reply reports a busy lock instead. */
  #wait(name: Uint8Array, lock: LockRecord, me: Uint8Array, session: Index, out: Writer): void {
    if (session === 0) return refused(out, ACQUIRE_BUSY, lock.fence)
    if (!this.#lives(session)) return refused(out, ACQUIRE_NO_SESSION, lock.fence)
    let place = this.#queue.placeOf(session, name, me)
    if (place === 0) {
      const token = this.#owners.storedCaller
      if (this.#owners.isFull(this.#queue.counts, token, this.#maxWaiters))
        return refused(out, ACQUIRE_FULL, lock.fence)
      place = this.#index
      this.#queue.add(this.#index, name, { place, session, owner: me }, token)
      this.#save(name, lock, { ...lock, waiters: lock.waiters + 1 })
      this.#publishPlace(CHANGE_LOCK_QUEUED, name, me)
    }
    refused(out, ACQUIRE_QUEUED, lock.fence)
    out.u53(place)
    out.u53(this.#index)
  }

  renew(op: ParsedOperation, b: Uint8Array, out: Writer): void {
    const name = copyOfRange(b, op.keyStart, op.keyEnd)
    const lock = this.#settled(name)
    const mine = lock.fence !== 0 && lock.fence === op.fence && isOwner(lock.owner, op, b)
    if (mine && op.ttlMs === 0) this.#pass(name, lock, lock.granted ? lock.inherited : true)
    else if (mine && lock.isPermit && lock.granted) {
      out.u8(1)
      return out.u53(this.#holdPermit(name, lock, op, b))
    } else if (mine) this.#hold(name, lock, op, b, this.#now + op.ttlMs)
    out.u8(mine ? 1 : 0)
  }

  release(op: ParsedOperation, b: Uint8Array, out: Writer): void {
    const name = copyOfRange(b, op.keyStart, op.keyEnd)
    const lock = this.#settled(name)
    const mine = lock.fence !== 0 && (op.fence === 0 || lock.fence === op.fence) && isOwner(lock.owner, op, b)
    // `inherited` means that an earlier holder did not release the lock. A caller that never learned that it held the
    // lock has not seen that flag, so the flag must be passed on to the next holder.
    if (mine) this.#pass(name, lock, lock.inherited && (op.fence === 0 || lock.granted))
    else if (op.session !== 0) {
      const me = copyOfRange(b, op.ownerStart, op.ownerEnd)
      this.#leave({ name, owner: me }, op.session)
      if (mayBePermit(name)) this.#leave(waiterFor(name, me), op.session)
    }
    out.u8(mine ? 1 : 0)
  }

  /**
   * Schedules the removal of an ended session's waiters from the lock queues. Later ticks remove the waiters, and no
   * lock is granted to them in the meantime.
   */
  endSession(index: Index, session: Index): void {
    if (this.#queue.someOf(session) === undefined) return
    writeOrdered(this.#id, 0, session)
    this.#expiries.add(index, 0, EXPIRY_PLACES, this.#id, 0, ID_BYTES)
  }

  /**
   * Takes an expired lock from its holder and grants it to the next waiter. Called when the expiry index reports the
   * lock as due.
   */
  endDue(name: Uint8Array): void {
    this.#settled(name)
  }

  /** Removes one batch of an ended session's waiters from the lock queues, and returns the number removed. */
  sweep(session: Index): number {
    for (let swept = 0; swept < MAX_SWEPT; swept++) {
      const waiter = this.#queue.someOf(session)
      if (waiter === undefined) return swept
      this.#leave(waiter, session)
    }
    this.endSession(this.#index, session)
    return MAX_SWEPT
  }

  /**
   * Returns the lock's record as of the current log entry. If the lock has expired, it is first taken from its holder
   * and granted to the next waiter.
   */
  #settled(name: Uint8Array): LockRecord {
    const lock = this.#load(name)
    if (!isInUse(lock) || this.#now < lock.expiry) return lock
    const holder = { kind: EXPIRY_LOCK, name, expiry: lock.expiry }
    const mayReturn = lock.fence !== 0 && !lock.granted && !lock.isPlain
    const expiry = mayReturn ? this.#grace.postpone(this.#index, this.#now, holder) : 0
    if (expiry !== 0) {
      const kept = { ...lock, expiry }
      this.#save(name, kept, kept)
      return kept
    }
    // A waiter that did not confirm its grant never held the lock. In that case `inherited` (an earlier holder did not
    // release the lock) keeps its value.
    this.#pass(name, lock, lock.fence === 0 || lock.granted ? lock.inherited : true)
    return this.#load(name)
  }

  /** Confirms or extends the owner's hold, so that it lasts at least until `until`. */
  #hold(name: Uint8Array, lock: LockRecord, op: ParsedOperation, b: Uint8Array, until: Millis): void {
    this.#grace.onRenewal(this.#index, this.#now, { kind: EXPIRY_LOCK, name, expiry: lock.expiry })
    // A detachment and a takeover set the value. They keep the owner id, which says nothing about the next process.
    const mayChangeHands = op.kind === OP_RENEW && op.hasNext
    const held = {
      ...lock,
      isPlain: lock.granted ? this.#asksForPlain(lock.owner) : lock.isPlain && !mayChangeHands,
      granted: false,
      expiry: lock.granted ? until : Math.max(lock.expiry, until),
      value: op.hasNext ? valueOf(op, b) : lock.value,
    }
    this.#save(name, lock, held)
    if (lock.granted || op.hasNext) this.#publish(CHANGE_LOCK_HELD, name, held)
  }

  /** Confirms or extends the hold of a permit, and returns its final fencing token. */
  #holdPermit(name: Uint8Array, lock: LockRecord, op: ParsedOperation, b: Uint8Array): Index {
    // Permits that were granted in one entry get distinct tokens here. In the logs of 0.5.0, a client that waits for
    // room counts only the tokens below its own, so the token stays while there is such a waiter.
    const fence = lock.granted && this.#weights.fits(name, true) ? this.#index : lock.fence
    this.#hold(name, { ...lock, fence }, op, b, this.#now + op.ttlMs)
    this.#admit(name)
    return fence
  }

  /** Ends the hold and, in the same entry, serves the waiters that it has held up. */
  #pass(name: Uint8Array, lock: LockRecord, inherited: boolean): void {
    // The name of a permit is never used again, so there is no next holder to warn.
    this.#grantNext(name, lock, inherited && !lock.isPermit)
    this.#admit(name)
  }

  /** If the lock belongs to a semaphore, serves that semaphore's waiters in order for as long as there is room. */
  #admit(changed: Uint8Array): void {
    const name = this.#queue.count === 0 ? undefined : queueOf(changed)
    if (name === undefined) return
    for (let admitted = 0; admitted < MAX_ADMITTED;) {
      const waiter = this.#queue.first(name)
      // The sweep of an ended session continues from here.
      if (waiter === undefined || !this.#lives(waiter.session)) return
      const queue = this.#load(name)
      const permit = awaitedPermit(name, waiter.owner)
      if (permit === undefined) {
        if (queue.expiry !== AWAITS_ROOM) return
        this.#grantNext(name, queue, queue.inherited)
        continue
      }
      if (!this.#weights.fits(permit.name)) return
      this.#queue.remove(this.#index, name, waiter)
      this.#save(name, queue, { ...queue, waiters: queue.waiters - 1 })
      const old = this.#load(permit.name)
      // An owner that was queued under two sessions already has its permit.
      if (isInUse(old)) continue
      const expiry = this.#now + GRANT_MS
      const grant = { ...FREE, isPermit: true, granted: true, expiry, fence: this.#index, owner: permit.owner }
      this.#save(permit.name, old, grant)
      this.#publish(CHANGE_LOCK_GRANTED, permit.name, grant)
      admitted++
    }
  }

  /** Grants the lock to the first waiter whose session is alive, or frees it. */
  #grantNext(name: Uint8Array, lock: LockRecord, inherited: boolean): void {
    let { waiters } = lock
    let retryAt = this.#now + 1
    for (let passed = 0; waiters > 0; passed++) {
      const waiter = this.#queue.first(name)!
      if (awaitedPermit(name, waiter.owner) !== undefined) {
        retryAt = AWAITS_ROOM
        break
      }
      const lives = this.#lives(waiter.session)
      if (!lives && passed === MAX_PASSED_OVER) break
      waiters--
      if (!lives) {
        this.#drop(name, waiter)
        continue
      }
      this.#queue.remove(this.#index, name, waiter)
      const expiry = this.#now + GRANT_MS
      const next = { ...FREE, fence: this.#index, expiry, inherited, granted: true, waiters, owner: waiter.owner }
      this.#save(name, lock, next)
      return this.#publish(CHANGE_LOCK_GRANTED, name, next)
    }
    // If waiters remain, a later entry tries again.
    this.#save(name, lock, { ...FREE, expiry: retryAt, inherited, waiters })
    if (lock.fence !== 0) this.#publish(CHANGE_LOCK_FREE, name, { ...lock, inherited })
  }

  /** Removes the owner from the lock's queue. */
  #leave({ name, owner }: Membership, session: Index): void {
    const place = this.#queue.placeOf(session, name, owner)
    if (place === 0) return
    this.#drop(name, { place, session, owner })
    const lock = this.#load(name)
    this.#save(name, lock, { ...lock, waiters: lock.waiters - 1 })
    this.#admit(name)
  }

  #drop(name: Uint8Array, waiter: Waiter): void {
    this.#queue.remove(this.#index, name, waiter)
    this.#publishPlace(CHANGE_LOCK_LEFT, name, waiter.owner)
  }

  #load(name: Uint8Array): LockRecord {
    const handle = this.table.find(name, 0, name.length)
    return handle === 0 ? FREE : decodeLock(this.table.valueOf(handle))
  }

  #save(name: Uint8Array, old: LockRecord, next: LockRecord): void {
    this.abandoned.changed(name, old, next)
    this.#weights.changed(name, old, next)
    const oldDue = dueOf(old)
    const nextDue = dueOf(next)
    if (oldDue !== nextDue) {
      if (oldDue !== Infinity) this.#expiries.remove(this.#index, oldDue, EXPIRY_LOCK, name, 0, name.length)
      if (nextDue !== Infinity)
        this.#expiries.add(
          this.#index,
          nextDue,
          EXPIRY_LOCK,
          name,
          0,
          name.length,
          this.#grace.rowOf(nextDue - this.#now),
        )
    }
    const handle = this.table.find(name, 0, name.length)
    if (next.fence !== 0 || next.waiters > 0 || next.inherited) {
      encodeLock(next, this.#scratch)
      this.table.put(handle, this.#index, name, 0, name.length, this.#scratch.buffer, 0, this.#scratch.length)
    } else if (handle !== 0) this.table.remove(handle, this.#index)
  }

  /** Notifies watchers that the lock's holder has changed. */
  #publish(kind: number, name: Uint8Array, lock: LockRecord): void {
    const w = this.#payload
    w.reset()
    w.u53(lock.fence)
    w.u8(lock.inherited ? 1 : 0)
    w.raw(lock.value)
    this.#change(kind, name, lock.owner, w.length)
  }

  #publishPlace(kind: number, name: Uint8Array, owner: Uint8Array): void {
    const awaited = awaitedPermit(name, owner) ?? { name, owner }
    this.#change(kind, awaited.name, awaited.owner, 0)
  }

  #change(kind: number, name: Uint8Array, owner: Uint8Array, payloadEnd: number): void {
    const w = this.#topic
    w.reset()
    writeLockTopic(w, name, owner)
    this.#changes.change(STREAM_LOCKS, kind, w.buffer, 0, w.length, this.#payload.buffer, 0, payloadEnd)
  }
}

/** Returns the log time at which the lock needs a tick, or Infinity if it needs none. */
function dueOf(lock: LockRecord): Millis {
  return isInUse(lock) && lock.expiry !== AWAITS_ROOM ? lock.expiry : Infinity
}

function isInUse(lock: LockRecord): boolean {
  return lock.fence !== 0 || lock.waiters > 0
}

function valueOf(op: ParsedOperation, b: Uint8Array): Uint8Array {
  return op.hasNext ? copyOfRange(b, op.nextStart, op.nextEnd) : EMPTY
}

function acquired(out: Writer, fence: Index, taken: number): void {
  out.u8(ACQUIRE_OK)
  out.u53(fence)
  out.u8(taken)
}

function refused(out: Writer, status: number, fence: Index): void {
  out.u8(status)
  out.u53(fence)
}

function isOwner(owner: Uint8Array, op: ParsedOperation, b: Uint8Array): boolean {
  if (owner.length !== op.ownerEnd - op.ownerStart) return false
  for (let i = 0; i < owner.length; i++) if (owner[i] !== b[op.ownerStart + i]) return false
  return true
}
