// Bounds the memory of responses that may be large. Such a call takes a slot before it runs, and keeps it for as long as
// it may hold a large response. Slots belong to a caller, which is one token on one connection, because a proxy carries
// many callers on a connection.
import { mayWrite, type TxnRequest } from '@coppice/vkv/etcd'
import type { Socket } from '../node-types.js'
import { mayReturnManyKeys, mayReturnValue } from '../store/check-txn.js'
import type { Call } from './method.js'

/** The response of a get needs the slot of a list above this size. */
export const SMALL_RESPONSE_BYTES = 16 * 1024

/** The slots of one kind in this process. */
export interface Pool {
  readonly perCaller: number
  /** Beyond this number, a caller gets only one slot, so that clients that do not read cannot lock out others. */
  readonly perProcess: number
  taken: number
}

/** For calls that return many keys or a large value. Each holds one page at a time, of at most 4 MiB or one key. */
export const LISTS: Pool = { perCaller: 16, perProcess: 32, taken: 0 }
/** For reads of a key or two, until the group has answered. A large answer then needs the slot of a list. */
export const GETS: Pool = { perCaller: 64, perProcess: 256, taken: 0 }
/** For writes that return a value or two. Unlike a read, a write cannot be dropped and repeated if those are large. */
const WRITES_WITH_VALUES: Pool = { perCaller: 64, perProcess: 256, taken: 0 }

/** Returns undefined if the response is always small. */
export function poolFor(txn: TxnRequest): Pool | undefined {
  if (mayReturnManyKeys(txn)) return LISTS
  if (!mayReturnValue(txn)) return undefined
  return mayWrite(txn) ? WRITES_WITH_VALUES : GETS
}

const bySocket = new WeakMap<Socket, ConnectionSlots>()

/** The slots of all callers on one connection, over gRPC and JSON. */
export class ConnectionSlots {
  readonly #byPool = new Map<Pool, Map<string, Slots>>()

  static of(socket: Socket): ConnectionSlots {
    if (!bySocket.has(socket)) bySocket.set(socket, new ConnectionSlots())
    return bySocket.get(socket)!
  }

  /** The call must take its slot at once, because idle callers are forgotten. */
  ofCaller({ gateway, token }: Call, pool: Pool): Slots {
    // A token that nobody has verified must not earn more memory.
    const caller = gateway.access.authMode() === 'closed' ? token : ''
    let callers = this.#byPool.get(pool)
    if (callers === undefined) this.#byPool.set(pool, (callers = new Map<string, Slots>()))
    let slots = callers.get(caller)
    if (slots === undefined) {
      for (const [other, { isIdle }] of callers) if (isIdle) callers.delete(other)
      callers.set(caller, (slots = new Slots(pool)))
    }
    return slots
  }
}

/** One caller's slots of one kind. A call is identified by the function that continues it. */
export class Slots {
  readonly pool: Pool
  readonly #holders = new Set<() => void>()
  /** Invariant: while a call waits, another one of this caller holds a slot, and will release it. */
  readonly #waiting = new Set<() => void>()

  constructor(pool: Pool) {
    this.pool = pool
  }

  get isIdle(): boolean {
    return this.#holders.size === 0
  }

  /** Returns true if the call has a slot now. Otherwise `resume` is called when it has one. */
  take(resume: () => void): boolean {
    if (this.#waiting.size === 0 && this.#hasFreeSlot) {
      this.#grant(resume)
      return true
    }
    this.#waiting.add(resume)
    return false
  }

  /** Gives up the slot, or the place in the queue. */
  release(resume: () => void): void {
    if (this.#waiting.delete(resume) || !this.#holders.delete(resume)) return
    this.pool.taken--
    for (const next of this.#waiting) {
      if (!this.#hasFreeSlot) return
      this.#waiting.delete(next)
      this.#grant(next)
      next()
    }
  }

  get #hasFreeSlot(): boolean {
    const { size } = this.#holders
    const { perCaller, perProcess, taken } = this.pool
    return size === 0 || (size < perCaller && taken < perProcess)
  }

  #grant(resume: () => void): void {
    this.#holders.add(resume)
    this.pool.taken++
  }
}
