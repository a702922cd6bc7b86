// The sessions of one connection: opened, listed, revoked, and all kept alive by one operation in a
// third of their ttl.
import {
  copyOf,
  EMPTY_BYTES,
  isPermanent,
  latestOf,
  MAX_KEPT_ALIVE,
  MAX_SESSION_NAME_BYTES,
  type Index,
  type Millis,
  type Duration,
} from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { END_REVOKED } from '../../core/wire/changes.js'
import { encodeRange, TABLE_SESSIONS } from '../../core/wire/queries.js'
import { decodeKeepAliveReply, decodeOpenReply, decodeRangeReply, FULL_SESSIONS } from '../../core/wire/replies.js'
import { encodeKeepAlive, encodeOpenSession } from '../../core/wire/session-operations.js'
import { decodeSession } from '../../core/lifetimes/session-table.js'
import { belongingsOf, closedError, FAREWELL_MS } from '../calls/held-resources.js'
import { Budget, type Options } from '../calls/budget.js'
import { invalid, textBytes } from '../values/codecs.js'
import { durationMs } from '../calls/duration.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import type { KvPorts } from '../ports.js'
import { endSession, Session } from './session.js'
import { full } from '../kv/write-options.js'

/** Of opening a session. */
export interface SessionOptions extends Options {
  /**
   * It ends so long after its process was last heard; kept alive every third of it. Default 10 s,
   * at least 200 ms, at most 24 h.
   */
  readonly ttl?: Duration | undefined
  /** Up to 128 bytes for those who list sessions. Default: host and process id. */
  readonly name?: string | undefined
}

/** A session as the store knows it. */
export interface SessionInfo {
  readonly id: Index
  readonly name: string
  readonly ttlMs: Millis
  /** Keys bound to it. */
  readonly keys: number
  /** The log's time at which it ends unless it is kept alive, ms. */
  readonly expiry: Millis
}

const DEFAULT_TTL_MS = 10_000
/** A shorter one would be lost by the first hiccup of a network. */
const MIN_TTL_MS = 200
const MAX_TTL_MS = 24 * 3_600_000
const PAGE = 1_000
/** After a failure it is tried again so soon, or sooner when the ttl is short. */
const RETRY_MS = 250

interface Kept {
  readonly session: Session
  /** When it is to be kept alive next. */
  nextAt: Millis
  /** An operation that keeps it alive is under way. */
  busy: boolean
}

const byClerk = new WeakMap<ClerkLike, Sessions>()

/** Those of one connection. */
export function sessionsOf(clerk: ClerkLike, ports: KvPorts): Sessions {
  let sessions = byClerk.get(clerk)
  if (sessions === undefined) byClerk.set(clerk, (sessions = new Sessions(clerk, ports)))
  return sessions
}

/** The sessions of one clerk, kept alive together. */
export class Sessions {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #kept = new Map<Session, Kept>()
  #cancelTimer: () => void = () => undefined
  #timerAt: Millis = Infinity
  #cancelJumps: (() => void) | undefined

  constructor(clerk: ClerkLike, ports: KvPorts) {
    this.#clerk = clerk
    this.#ports = ports
    belongingsOf(clerk).add(() => this.#close())
  }

  /** Opens a session. LIMIT_REACHED: there are as many as there may be. */
  async open(options: SessionOptions = {}): Promise<Session> {
    checkOptions(options, KNOWN.session, 'session')
    const ttlMs = Math.ceil(options.ttl === undefined ? DEFAULT_TTL_MS : durationMs(options.ttl, 'ttl'))
    if (!(ttlMs >= MIN_TTL_MS && ttlMs <= MAX_TTL_MS))
      throw invalid(`ttl of ${ttlMs} ms is not between 200 ms and 24 h`)
    const name = textBytes(options.name ?? this.#ports.processName ?? '', 'name of a session', this.#ports.text)
    if (name.length > MAX_SESSION_NAME_BYTES) {
      throw invalid(`name of a session has ${name.length} bytes, above the limit of ${MAX_SESSION_NAME_BYTES}`)
    }
    return belongingsOf(this.#clerk).track(this.#open(ttlMs, name, new Budget(this.#clerk, this.#ports, options)))
  }

  async #open(ttlMs: Millis, name: Uint8Array, budget: Budget): Promise<Session> {
    for (;;) {
      const sentAt = latestOf(this.#clerk.clock)
      const openedAt = this.#clerk.clock.now()
      const id = decodeOpenReply(await this.#clerk.submit(encodeOpenSession(ttlMs, name), budget.next('session')))
      if (id === undefined) throw full(FULL_SESSIONS, 'session', budget.tried)
      const session = new Session(this.#clerk, this.#ports, this, id, ttlMs, sentAt)
      // An answer that took longer than the session lasts is worth nothing.
      if (!session.valid) continue
      if (belongingsOf(this.#clerk).closing) {
        await session.close()
        throw closedError('session')
      }
      const nextAt = openedAt + ttlMs / 3
      this.#kept.set(session, { session, nextAt, busy: false })
      this.#cancelJumps ??= this.#clerk.clock.onJump?.(() => this.#onJump())
      // Looking at all of them for each that is opened would be too much.
      if (nextAt < this.#timerAt) this.#armAt(nextAt)
      return session
    }
  }

  forget(session: Session): void {
    this.#kept.delete(session)
    if (this.#kept.size > 0) return
    this.#cancelJumps?.()
    this.#cancelJumps = undefined
  }

  /** All of the store's sessions, whoever opened them, in the order in which they were opened. */
  async *list(options?: Options): AsyncGenerator<SessionInfo, void, undefined> {
    for (let after: Uint8Array = EMPTY_BYTES; ;) {
      const query = encodeRange({ table: TABLE_SESSIONS, prefix: EMPTY_BYTES, after, limit: PAGE })
      const budget = new Budget(this.#clerk, this.#ports, options)
      const page = decodeRangeReply(await this.#clerk.read(query, budget.next('sessions')))
      for (const entry of page.entries) {
        const { id, name, ttlMs, keys, expiry } = decodeSession(entry.key, entry.value)
        yield { id, name: this.#ports.text.decode(name), ttlMs, keys, expiry }
      }
      const last = page.entries[page.entries.length - 1]
      if (!page.more || last === undefined) return
      after = copyOf(last.key)
    }
  }

  /** Ends anybody's session by its id; answers whether there was one. */
  revoke(id: Index, options?: Options): Promise<boolean> {
    if (!Number.isSafeInteger(id) || id < 1) throw invalid(`${id} is not a valid session id`)
    return endSession(this.#clerk, id, END_REVOKED, new Budget(this.#clerk, this.#ports, options))
  }

  /** The connection is closed in order. */
  async #close(): Promise<void> {
    this.#cancelTimer()
    const open = [...this.#kept.keys()]
    await Promise.allSettled(open.map((session) => session.close({ timeout: FAREWELL_MS })))
  }

  /**
   * Timers are late by what the machine slept, and each session has less time left than was
   * thought.
   */
  #onJump(): void {
    for (const kept of this.#kept.values()) kept.nextAt = -Infinity
    this.#onTimer()
  }

  /** One timer for the next that is to be kept alive. */
  #arm(): void {
    let at = Infinity
    for (const { nextAt, busy } of this.#kept.values()) if (!busy) at = Math.min(at, nextAt)
    if (at !== this.#timerAt) this.#armAt(at)
  }

  #armAt(at: Millis): void {
    this.#cancelTimer()
    this.#timerAt = at
    if (at === Infinity) return
    this.#cancelTimer = this.#clerk.clock.after(Math.max(0, at - this.#clerk.clock.now()), () => this.#onTimer())
  }

  #onTimer(): void {
    this.#timerAt = Infinity
    const now = this.#clerk.clock.now()
    const due: Kept[] = []
    let anyDue = false
    for (const kept of this.#kept.values()) {
      const { session, nextAt, busy } = kept
      // Looking at it is what ends it.
      if (!session.valid || busy) continue
      anyDue ||= nextAt <= now
      // Those that come soon come along: after the first round all of one ttl go together.
      if (nextAt <= now + session.ttlMs / 6) due.push(kept)
    }
    if (anyDue) {
      for (let i = 0; i < due.length; i += MAX_KEPT_ALIVE) void this.#keepAlive(due.slice(i, i + MAX_KEPT_ALIVE))
    }
    this.#arm()
  }

  async #keepAlive(list: readonly Kept[]): Promise<void> {
    const sentAt = latestOf(this.#clerk.clock)
    const nextFrom = this.#clerk.clock.now()
    let leftMs = Infinity
    for (const kept of list) {
      kept.busy = true
      leftMs = Math.min(leftMs, kept.session.validUntil - nextFrom)
    }
    try {
      const ids = list.map(({ session }) => session.id)
      // A keep-alive must not wait for the application's writes.
      const reply = await this.#clerk.submit(encodeKeepAlive(ids), { timeoutMs: Math.max(1, leftMs), ordered: false })
      const ended = new Set(decodeKeepAliveReply(reply))
      for (const kept of list) {
        kept.nextAt = nextFrom + kept.session.ttlMs / 3
        if (ended.has(kept.session.id)) kept.session.lose('the store has ended it')
        else kept.session.kept(sentAt)
      }
    } catch (error) {
      if (isPermanent(error)) for (const { session } of list) session.fail(error)
      // Any other failure may pass. If it does not, each signal is aborted at its deadline.
      const now = this.#clerk.clock.now()
      for (const kept of list) kept.nextAt = now + Math.min(kept.session.ttlMs / 10, RETRY_MS)
    }
    for (const kept of list) kept.busy = false
    this.#arm()
  }
}
