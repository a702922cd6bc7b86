// Queues one client's updates of one key, so that the updates do not conflict with each other. Each update computes its
// new value from the value that the previous update has produced. The new values are sent together, each as a
// compare-and-swap on the value from which it was computed. The queue then waits for the replies, which gives other
// clients a chance to write the key. Rejected updates are computed again, ahead of updates that arrived later, and after
// a pause if other clients keep winning.
import { MAX_IDEMPOTENCY_KEY_BYTES, type Index, type Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { byteName } from '../../../core/wire/byte-name.ts'
import { perClerk } from '../../calls/per-clerk.ts'

/**
 * The queue sends at most this many bytes before it waits for the replies. A compare-and-swap by value sends both the
 * old and the new value.
 */
const ROUND_BYTES = 256 * 1024

/** The last known state of the key. */
export interface Base {
  /** Undefined if the key is missing. */
  readonly value: Uint8Array | undefined
  /**
   * The key's version. It is 0 if the key is missing, and undefined if the value comes from an update that is still in
   * flight.
   */
  readonly version: Index | undefined
  /**
   * The queue's logical time at which this state was requested. The key had this state at some moment after that time.
   */
  readonly since: number
}

/** One update in the queue. */
export interface Place {
  readonly enteredAt: number
  begin: () => void
  onExit?: () => void
}

/** The rounds in a row that other clients have won, and the duration of the last. */
interface Conflict {
  readonly rounds: number
  readonly roundMs: Millis
}

const linesOf = perClerk(() => new Map<string, UpdateLine>())

/** Returns this client's queue for the key. */
export function lineOf(clerk: ClerkLike, key: Uint8Array): UpdateLine {
  const lines = linesOf(clerk)
  const name = byteName(key)
  let line = lines.get(name)
  if (line === undefined) lines.set(name, (line = new UpdateLine(() => lines.delete(name))))
  return line
}

export class UpdateLine {
  readonly #onEmpty: () => void
  /** The waiting updates, in order of arrival. */
  readonly #waiting: Place[] = []
  /** For each idempotency key, a promise that resolves when the first update with that idempotency key has ended. */
  #firsts: Map<string, Promise<void>> | undefined
  /** The update whose turn it is to compute. */
  #turn: Place | undefined
  #moment = 0
  #members = 0
  #base: Base | undefined
  /** The number of writes in flight. */
  #underWay = 0
  #roundBytes = 0
  /** Whether more writes can join those in flight. */
  #open = false
  /** The number of rounds in a row that other clients have won. */
  #lostRounds = 0
  #conflict: Conflict | undefined

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  /** The state from which the current update computes its result. If it is undefined, the update must read the key. */
  get base(): Base | undefined {
    return this.#base
  }

  /** Whether another client has won the last round. */
  get isContested(): boolean {
    return this.#lostRounds > 0
  }

  /** Returns a logical time that is later than every reply so far. */
  now(): number {
    return ++this.#moment
  }

  enter(): Place {
    this.#members++
    return { enteredAt: this.now(), begin: () => undefined }
  }

  /**
   * Returns a promise that resolves when an earlier update with this idempotency key has ended, or undefined if there
   * is no such update. A duplicate must wait for its original instead of being sent in the same batch. The store would
   * write nothing for the duplicate, and would then reject every update that was computed from the duplicate's value.
   * Each duplicate would thus cost a full round of retries.
   */
  firstUnder(idempotencyKey: string | Uint8Array | undefined, place: Place): Promise<void> | undefined {
    if (idempotencyKey === undefined) return undefined
    const name =
      idempotencyKey instanceof Uint8Array
        ? byteName(idempotencyKey.subarray(0, MAX_IDEMPOTENCY_KEY_BYTES + 1))
        : idempotencyKey
    const firsts = (this.#firsts ??= new Map<string, Promise<void>>())
    if (firsts.has(name)) return firsts.get(name)
    const over = new Promise<void>((resolve) => {
      place.onExit = () => {
        firsts.delete(name)
        resolve()
      }
    })
    firsts.set(name, over)
    return undefined
  }

  /** Removes an update that has ended. */
  exit(place: Place): void {
    place.onExit?.()
    this.leave(place)
    if (--this.#members === 0) this.#onEmpty()
  }

  /** Returns a promise that resolves when the update may compute, or undefined if it may compute now. */
  turn(place: Place): Promise<void> | undefined {
    let at = this.#waiting.length
    // An update that is being retried goes ahead of all updates that arrived after it.
    while (at > 0 && this.#waiting[at - 1]!.enteredAt > place.enteredAt) at--
    this.#waiting.splice(at, 0, place)
    place.begin = () => undefined
    this.#next()
    return this.#turn === place ? undefined : new Promise((resolve) => (place.begin = resolve))
  }

  /**
   * Records a read of the key. The next update computes from this state, unless a newer state is known or a write is in
   * flight.
   */
  read(base: Base): void {
    if (this.#underWay === 0 && base.since > (this.#base?.since ?? 0)) this.#base = base
  }

  /** Records that the current update has sent a write of `value`. The next update computes from that value. */
  sent(place: Place, value: Uint8Array | undefined): void {
    this.#roundBytes += (this.#base?.value?.length ?? 0) + (value?.length ?? 0)
    this.#underWay++
    this.#base = { value, version: undefined, since: 0 }
    this.leave(place)
  }

  /**
   * Records the reply to a write. `base` is the key's state according to the reply, or undefined if the reply does not
   * reveal that state. If the write's condition has failed, `lostAfterMs` is the time that it took.
   */
  answered(base: Base | undefined, lostAfterMs?: Millis): void {
    if (--this.#underWay > 0) return
    this.#lostRounds = lostAfterMs === undefined ? 0 : this.#lostRounds + 1
    // The reply has the key's newest value, so every other retry goes out at once. It races on equal terms with a client
    // that writes without a break, whose next write would always come between a read and a retry.
    const pauses = lostAfterMs !== undefined && this.#lostRounds % 2 === 0
    this.#conflict = pauses ? { rounds: this.#lostRounds / 2, roundMs: lostAfterMs } : undefined
    this.#base = pauses ? undefined : base
    this.#next()
  }

  /** Returns the conflict after which the current update must pause, if there is one. */
  takeConflict(): Conflict | undefined {
    const conflict = this.#conflict
    this.#conflict = undefined
    return conflict
  }

  /** Ends an update's wait or its turn. */
  leave(place: Place): void {
    if (this.#turn === place) this.#turn = undefined
    else {
      const at = this.#waiting.indexOf(place)
      if (at >= 0) this.#waiting.splice(at, 1)
    }
    this.#next()
  }

  #next(): void {
    if (this.#turn !== undefined) return
    const next = this.#waiting[0]
    if (next === undefined) {
      // Close the current batch of writes. An update that arrives later must wait for the batch's replies, which gives
      // other clients a chance to write.
      this.#open = false
      return
    }
    if (this.#underWay === 0) {
      this.#open = true
      this.#roundBytes = 0
    } else if (!this.#open || this.#roundBytes > ROUND_BYTES) {
      this.#open = false
      return
    }
    this.#waiting.shift()
    this.#turn = next
    next.begin()
  }
}
