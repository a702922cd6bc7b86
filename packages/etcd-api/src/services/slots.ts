// Bounds the memory of responses that may be large. A call holds a slot while the group produces its response, and then
// holds space for a large response until its client has read it. Both belong to a caller, which is one token on one
// connection, because a proxy carries many callers on a connection.
import { MAX_ETCD_READ_BYTES } from '@coppice/protocol'
import { mayWrite, type TxnRequest } from '@coppice/vkv/etcd'
import type { Socket } from '../node-types.ts'
import { mayReturnManyKeys, mayReturnValue, maySort } from '../store/check-txn.ts'
import type { Call } from './method.ts'

const MiB = 1024 * 1024
/** A response up to this size needs no space, so clients that do not read never delay it. */
const SMALL_RESPONSE_BYTES = 16 * 1024
/** The space for a response whose pages are read while it is sent. */
export const PAGED_RESPONSE_BYTES = MAX_ETCD_READ_BYTES

/** The slots of one kind in this process, or its bytes for unread responses. */
interface Pool {
  readonly perCaller: number
  /** Beyond this amount, a caller gets only one share, so that it can neither lock out others nor be locked out. */
  readonly perProcess: number
  taken: number
}

/** For calls that return many keys. */
const LISTS: Pool = { perCaller: 16, perProcess: 32, taken: 0 }
/** For reads of a key or two. */
const GETS: Pool = { perCaller: 64, perProcess: 256, taken: 0 }
/** For writes that return a value or two. */
const WRITES_WITH_VALUES: Pool = { perCaller: 64, perProcess: 256, taken: 0 }
/** The bytes of the large responses that wait for their clients. */
const UNREAD: Pool = { perCaller: 64 * MiB, perProcess: 128 * MiB, taken: 0 }

/** Returns undefined if the response is always small. */
export function poolFor(txn: TxnRequest): Pool | undefined {
  if (mayReturnManyKeys(txn)) return LISTS
  if (!mayReturnValue(txn)) return undefined
  return mayWrite(txn) ? WRITES_WITH_VALUES : GETS
}

/** The slot and the reply space that one call holds or waits for. */
export class CallSlots {
  readonly #call: Pick<Call, 'gateway' | 'token'>
  readonly #ofConnection: ConnectionSlots
  readonly #beforeWait: (() => void) | undefined
  #slot: Share | undefined
  #space: Share | undefined
  #abortReason: Error | undefined
  #endWait: (() => void) | undefined

  constructor(call: Pick<Call, 'gateway' | 'token'>, ofConnection: ConnectionSlots, beforeWait?: () => void) {
    this.#call = call
    this.#ofConnection = ofConnection
    this.#beforeWait = beforeWait
  }

  /**
   * Produces the response of a transaction in a slot, and keeps space for it until `release`. If there is no space, a read
   * is dropped, and repeated when there is. A write or a sort is not repeated, and keeps its slot instead.
   */
  async respond<R>(
    txn: TxnRequest,
    pool: Pool,
    produce: () => Promise<R>,
    bytesOf: (response: R) => number,
  ): Promise<R> {
    const keep = (response: R): R | undefined => {
      const bytes = bytesOf(response)
      if (bytes > SMALL_RESPONSE_BYTES) this.#space ??= this.#take(UNREAD, bytes)
      const lacksSpace = this.#space?.isGranted === false
      if (lacksSpace && (mayWrite(txn) || maySort(txn))) {
        this.#space!.release()
        return response
      }
      this.#slot!.release()
      return lacksSpace ? undefined : response
    }
    for (;;) {
      this.#slot = this.#take(pool, 1)
      if (!this.#slot.isGranted) await this.#untilGranted(this.#slot)
      const kept = await produce().then(keep)
      if (kept !== undefined) return kept
      await this.#untilGranted(this.#space!)
    }
  }

  /** Reads a part of a stream in the slot of a list. */
  async readPart<R>(read: () => Promise<R>): Promise<R> {
    const slot = (this.#slot = this.#take(LISTS, 1))
    await this.#untilGranted(slot)
    return read().finally(() => slot.release())
  }

  /** Makes the current wait and all later ones fail. */
  abort(reason: Error): void {
    this.#abortReason ??= reason
    this.#endWait?.()
  }

  /** Gives everything back. The call's method must have ended. */
  release(): void {
    this.#slot?.release()
    this.#space?.release()
  }

  #take(pool: Pool, amount: number): Share {
    return this.#ofConnection.ofCaller(this.#call, pool).take(amount)
  }

  async #untilGranted(share: Share): Promise<void> {
    if (!share.isGranted && this.#abortReason === undefined) {
      this.#beforeWait?.()
      await new Promise<void>((resolve) => (share.onGranted = this.#endWait = resolve))
    }
    if (this.#abortReason === undefined) return
    this.release()
    throw this.#abortReason
  }
}

const bySocket = new WeakMap<Socket, ConnectionSlots>()

/** The shares of all callers on one connection, over gRPC and JSON. */
export class ConnectionSlots {
  readonly #byPool = new Map<Pool, Map<string, CallerShares>>()

  static of(socket: Socket): ConnectionSlots {
    if (!bySocket.has(socket)) bySocket.set(socket, new ConnectionSlots())
    return bySocket.get(socket)!
  }

  /** The call must take its share at once, because idle callers are forgotten. */
  ofCaller({ gateway, token }: Pick<Call, 'gateway' | 'token'>, pool: Pool): CallerShares {
    // A token that nobody has verified must not earn more memory.
    const caller = gateway.access.authMode() === 'closed' ? token : ''
    let callers = this.#byPool.get(pool)
    if (callers === undefined) this.#byPool.set(pool, (callers = new Map<string, CallerShares>()))
    let shares = callers.get(caller)
    if (shares === undefined) {
      for (const [other, { isIdle }] of callers) if (isIdle) callers.delete(other)
      callers.set(caller, (shares = new CallerShares(pool)))
    }
    return shares
  }
}

/** One call's part of a pool, or its place in the queue for that. */
class Share {
  readonly amount: number
  isGranted = false
  onGranted: (() => void) | undefined = undefined
  readonly #of: CallerShares

  constructor(of: CallerShares, amount: number) {
    this.#of = of
    this.amount = amount
  }

  /** A repeated release has no effect. */
  release(): void {
    this.#of.release(this)
  }
}

/** One caller's shares of one pool. */
class CallerShares {
  readonly #pool: Pool
  #held = 0
  /** Invariant: while a share waits, this caller holds another one, and will release it. */
  readonly #waiting = new Set<Share>()

  constructor(pool: Pool) {
    this.#pool = pool
  }

  get isIdle(): boolean {
    return this.#held === 0
  }

  take(amount: number): Share {
    const share = new Share(this, amount)
    if (this.#waiting.size === 0 && this.#hasMore) this.#grant(share)
    else this.#waiting.add(share)
    return share
  }

  release(share: Share): void {
    if (!share.isGranted) return void this.#waiting.delete(share)
    share.isGranted = false
    this.#held -= share.amount
    this.#pool.taken -= share.amount
    for (const next of this.#waiting) {
      if (!this.#hasMore) return
      this.#waiting.delete(next)
      this.#grant(next)
      next.onGranted?.()
    }
  }

  get #hasMore(): boolean {
    const { perCaller, perProcess, taken } = this.#pool
    return this.#held === 0 || (this.#held < perCaller && taken < perProcess)
  }

  #grant(share: Share): void {
    share.isGranted = true
    this.#held += share.amount
    this.#pool.taken += share.amount
  }
}
