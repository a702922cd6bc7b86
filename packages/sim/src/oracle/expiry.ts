// Checks expiry by the log's time, at a state machine that has seen every entry:
// - A key must expire in the first tick at or after its expiry time, and in no other entry.
// - A session must expire in one entry, together with everything that is bound to it.
// - A session expires within the bounds that the manual promises (holder-bounds.ts; G2, G3).
// - Watchers must be notified of each expiry once.
// - The tick must not be late: no operation may find something that was due one tick earlier by the log's time, which
// stops while there is no primary.
//
// State machines that were loaded from a snapshot are not checked here; their state is compared with that of the others
// (I9).
import {
  MAX_SESSION_KEYS,
  readU53,
  type BytesPort,
  type Index,
  type Millis,
  type ShortTrouble,
} from '@coppice/protocol'
import { CHANGE_DELETE, CHANGE_EXPIRE, CHANGE_PUT, STREAM_KEYS } from '@coppice/vkv/core'
import { OP_ETCD_GRANT, OP_ETCD_KEEP_ALIVE, OP_ETCD_REVOKE, OP_ETCD_TXN } from '@coppice/vkv/etcd'
import {
  CHANGE_SESSION_END,
  KEPT_TTL,
  OP_ACQUIRE,
  OP_ACQUIRE_PERMIT,
  OP_COND_PUT,
  OP_END_SESSION,
  OP_EXPIRE,
  OP_INCREMENT,
  OP_KEEP_ALIVE,
  OP_OPEN_SESSION,
  OP_OPEN_STICKY_SESSION,
  OP_OPEN_WORKER_SESSION,
  OP_PUT,
  OP_RENEW,
  OP_TXN,
  OP_TXN_TIMED,
  ParsedOperation,
  STEP_PUT,
  STREAM_SESSIONS,
  TXN_DONE,
} from '@coppice/vkv/internal'
import { check } from '../kernel/violation.ts'
import { HolderBounds, type Holder } from './holder-bounds.ts'

/** The maximum number of expiries that the state machine's tables process in one tick. */
const ENDS_PER_TICK = 1_000
/** The primary's interval between two ticks, in ms of the log's time. */
const TICK_MS = 10

interface Ending {
  readonly expiry: Millis
  /** The key's session, or 0 if it has none. */
  readonly session: Index
}

/** One change that the state machine emitted. */
export interface PublishedChange {
  readonly stream: number
  readonly kind: number
  readonly topic: string
  /** Only the changes of queues have it. */
  readonly payload?: Uint8Array
}

export class Endings {
  readonly #bytes: BytesPort
  readonly #op = new ParsedOperation()
  readonly #keys = new Map<string, Ending>()
  readonly #sessions = new Map<Index, Holder>()
  /** The sessions whose keys stay bound when a write names no lifetime. */
  readonly #sticky = new Set<Index>()
  /** The session that implements each etcd lease, by lease ID. The workload never uses a lease ID twice. */
  readonly #leases = new Map<bigint, Index>()
  readonly #bounds = new HolderBounds()
  /** No key or session expires before this log time. */
  #dueAt: Millis = Infinity

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  /**
   * Checks the expiries after the operation in [start, end) was applied. `reply` is the operation's result, and `published`
   * lists the changes that the state machine emitted.
   */
  applied(
    index: Index,
    elapsedMs: Millis,
    b: Uint8Array,
    start: number,
    end: number,
    reply: Uint8Array,
    published: readonly PublishedChange[],
  ): void {
    const op = this.#op
    const known = op.parse(b, start, end) === undefined
    const now = Math.floor(elapsedMs)
    this.#findsNothingLate(index, now)
    // The only thing that an etcd operation can cause to expire is a session.
    const etcd = known && op.etcd.kind === op.kind ? op.etcd : undefined
    const revoked = etcd?.kind === OP_ETCD_REVOKE ? this.#leases.get(etcd.id) : undefined
    const ended = [known && op.kind === OP_END_SESSION ? op.session : (revoked ?? 0)].filter((id) =>
      this.#sessions.has(id),
    )
    this.#ends(index, [], ended, published)
    for (const { stream, kind, topic } of published) {
      if (stream !== STREAM_KEYS) continue
      if (kind === CHANGE_DELETE) this.#keys.delete(topic)
      if (kind !== CHANGE_PUT) continue
      const before = this.#keys.get(topic)
      this.#keys.delete(topic)
      const asked = known ? this.#endingOf(topic, b, reply, now, before) : undefined
      const staysBound = before !== undefined && this.#sticky.has(before.session) && asked === undefined
      const ending = staysBound ? { expiry: Infinity, session: before.session } : asked
      if (ending === undefined) continue
      const { session } = ending
      check(session === 0 || this.#sessions.has(session), 'endings', () => {
        return `entry ${index} binds ${topic} to the session ${session}, which is not there`
      })
      this.#keys.set(topic, ending)
      this.#dueAt = Math.min(this.#dueAt, ending.expiry)
      if (session !== 0) this.#checkCapacity(index, session)
    }
    if (!known) return
    // This checker does not know the deadlines of locks, so any renewal of one may be late.
    if ([OP_ACQUIRE, OP_ACQUIRE_PERMIT, OP_RENEW].includes(op.kind)) this.#bounds.lateRenewal(now)
    if (op.kind === OP_OPEN_STICKY_SESSION) this.#sticky.add(index)
    if ([OP_OPEN_SESSION, OP_OPEN_STICKY_SESSION, OP_OPEN_WORKER_SESSION].includes(op.kind))
      this.#open(index, now, op.ttlMs)
    if (op.kind === OP_KEEP_ALIVE) for (let i = 0; i < op.ids; i++) this.#renew(readU53(b, op.idsAt + 8 * i), now)
    if (etcd?.kind === OP_ETCD_KEEP_ALIVE) this.#renew(this.#leases.get(etcd.id) ?? 0, now)
    if (etcd?.kind === OP_ETCD_GRANT) {
      this.#leases.set(etcd.id, index)
      this.#open(index, now, etcd.ttlSeconds * 1_000, true)
    }
  }

  #open(index: Index, now: Millis, ttlMs: Millis, isLease = false): void {
    const expiry = now + ttlMs + 1
    this.#sessions.set(index, { isLease, ttlMs, expiry })
    this.#dueAt = Math.min(this.#dueAt, expiry)
  }

  #renew(id: Index, now: Millis): void {
    const session = this.#sessions.get(id)
    if (session === undefined) return
    if (session.expiry <= now) this.#bounds.lateRenewal(now)
    this.#sessions.set(id, { ...session, expiry: Math.max(session.expiry, now + session.ttlMs + 1) })
  }

  /** The expiry that the operation requests for the key that it wrote, or undefined if the key does not expire. */
  #endingOf(
    topic: string,
    b: Uint8Array,
    reply: Uint8Array,
    now: Millis,
    before: Ending | undefined,
  ): Ending | undefined {
    const op = this.#op
    if (op.kind === OP_PUT || op.kind === OP_COND_PUT) return endingOf(op.ttlMs, op.session, now, before)
    if (op.kind === OP_ETCD_TXN && op.etcd.kind === OP_ETCD_TXN) {
      // The workload writes only in the success branch, and nests no transactions.
      const puts = op.etcd.txn.success.flatMap(({ requestPut }) => requestPut ?? [])
      const { lease } = puts.find(({ key }) => this.#bytes.latin1(key, 0, key.length) === topic)!
      return endingOf(0, this.#leases.get(lease) ?? 0, now, undefined)
    }
    if (op.kind === OP_EXPIRE) return endingOf(op.ttlMs, before?.session ?? 0, now, undefined)
    // An existing counter keeps its expiry.
    if (op.kind === OP_INCREMENT) return reply[9] === 1 ? before : endingOf(op.ttlMs, 0, now, undefined)
    if ((op.kind !== OP_TXN && op.kind !== OP_TXN_TIMED) || reply[0] !== TXN_DONE) return undefined
    const steps = op.txn.stepsOf(reply[9] === 1 ? 'success' : 'failure')
    while (steps.next(b)) {
      const isIt = steps.kind === STEP_PUT && this.#bytes.latin1(b, steps.keyStart, steps.keyEnd) === topic
      if (isIt && steps.by !== undefined && before !== undefined) return before
      if (isIt) return endingOf(steps.ttlMs, steps.session, now, before)
    }
    return undefined
  }

  #checkCapacity(index: Index, session: Index): void {
    let bound = 0
    for (const ending of this.#keys.values()) if (ending.session === session) bound++
    check(bound <= MAX_SESSION_KEYS, 'endings', () => `entry ${index} binds key ${bound} to the session ${session}`)
  }

  /**
   * Checks the expiries after the state machine has received a tick with the log's time. `published` lists the changes that
   * the state machine emitted.
   */
  ticked(
    index: Index,
    elapsedMs: Millis,
    published: readonly PublishedChange[],
    stalledAt?: Millis,
    short?: ShortTrouble,
  ): void {
    const now = Math.floor(elapsedMs)
    if (stalledAt !== undefined) this.#bounds.trouble(now, stalledAt, short)
    const ended = published
      .filter((t) => t.kind === CHANGE_SESSION_END && t.stream === STREAM_SESSIONS)
      .map((t) => sessionOf(t.topic))
    const keys = [...this.#keys].filter(([, ending]) => ending.expiry <= now).map(([key]) => key)
    const sessions = [...this.#sessions]
      .filter(
        ([id, session]) => (ended.includes(id) ? this.#bounds.earliest(session) : this.#bounds.latest(session)) <= now,
      )
      .map(([id]) => id)
    if (keys.length + sessions.length < ENDS_PER_TICK) this.#ends(index, keys, sessions, published)
  }

  #findsNothingLate(index: Index, now: Millis): void {
    const lateAt = now - TICK_MS
    if (this.#dueAt > lateAt) return
    const sessions = [...this.#sessions].map(([id, each]) => [id, { expiry: this.#bounds.latest(each) }] as const)
    const all = [...this.#keys, ...sessions]
    this.#dueAt = all.reduce((least, [, { expiry }]) => Math.min(least, expiry), Infinity)
    const late = all.filter(([, { expiry }]) => expiry <= lateAt)
    // Allow late expiries if there are very many, because a tick processes a limited number and leaves the rest to the
    // next tick.
    check(late.length === 0 || all.length >= ENDS_PER_TICK, 'endings', () => {
      return `entry ${index} at ${now} finds what was due: ${list(late.map(([name, { expiry }]) => `${name} at ${expiry}`))}`
    })
  }

  #ends(
    index: Index,
    keys: readonly string[],
    sessions: readonly Index[],
    published: readonly PublishedChange[],
  ): void {
    const expected = new Set(keys)
    for (const [key, { session }] of this.#keys) if (sessions.includes(session)) expected.add(key)
    const expired = published.filter((t) => t.stream === STREAM_KEYS && t.kind === CHANGE_EXPIRE).map((t) => t.topic)
    const ended = published.filter((t) => t.stream === STREAM_SESSIONS && t.kind === CHANGE_SESSION_END)
    check(same(expired, [...expected]), 'endings', () => {
      return `entry ${index} ends the keys ${list(expired)}; those due are ${list([...expected])}`
    })
    check(
      same(
        ended.map((t) => sessionOf(t.topic)),
        [...sessions],
      ),
      'endings',
      () => {
        return `entry ${index} ends the sessions ${list(ended.map((t) => sessionOf(t.topic)))}; those due are ${list(sessions)}`
      },
    )
    for (const key of expected) this.#keys.delete(key)
    for (const id of sessions) this.#sessions.delete(id)
  }
}

/**
 * Computes a key's expiry time and session after a write. `before` holds the key's previous values, if there were any.
 */
function endingOf(ttlMs: Millis, session: Index, now: Millis, before: Ending | undefined): Ending | undefined {
  if (ttlMs === KEPT_TTL) return session === 0 ? before : { expiry: before?.expiry ?? Infinity, session }
  if (ttlMs === 0 && session === 0) return undefined
  return { expiry: ttlMs === 0 ? Infinity : now + ttlMs + 1, session }
}

/** Id of a session, from the topic of its changes. */
export function sessionOf(topic: string): Index {
  let id = 0
  for (let i = 0; i < topic.length; i++) id = id * 256 + topic.charCodeAt(i)
  return id
}

function same<T>(a: readonly T[], b: readonly T[]): boolean {
  const rest = new Set(b)
  return a.length === b.length && a.every((x) => rest.delete(x))
}

function list(names: readonly (string | number)[]): string {
  return names.length === 0 ? 'none' : names.join(', ')
}
