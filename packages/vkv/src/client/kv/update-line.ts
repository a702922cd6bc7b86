// The updates of one key by one client stand in a line, so that they do not refuse each other. One
// after the other computes on the value that the one before it has made, and all are sent together:
// each write compares what it was computed on, so that it holds only if that was there. Then the
// line waits for the answers, which leaves room for other clients, and those that were refused
// compute again before all who came later.
import type { Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { byteName } from '../values/byte-name.js'

/**
 * Values that are compared whole travel twice: so many bytes of them are sent before the answers
 * are waited for.
 */
const ROUND_BYTES = 256 * 1024

/** What the key has, as far as is known. */
export interface Base {
  /** undefined: it is missing. */
  readonly value: Uint8Array | undefined
  /** 0: it is missing. undefined: the value is that of an update that is under way. */
  readonly version: Index | undefined
  /** Moment of the line at which it was asked for: it was true at some time after that. */
  readonly since: number
}

/** One update in the line. */
export interface Place {
  readonly enteredAt: number
  begin: () => void
  onExit?: () => void
}

const byClerk = new WeakMap<ClerkLike, Map<string, UpdateLine>>()

/** The line of this client for the key. */
export function lineOf(clerk: ClerkLike, key: Uint8Array): UpdateLine {
  let lines = byClerk.get(clerk)
  if (lines === undefined) byClerk.set(clerk, (lines = new Map()))
  const name = byteName(key)
  let line = lines.get(name)
  if (line === undefined) {
    const own = lines
    lines.set(name, (line = new UpdateLine(() => own.delete(name))))
  }
  return line
}

export class UpdateLine {
  readonly #onEmpty: () => void
  /** In the order in which they came. */
  readonly #waiting: Place[] = []
  /** By idempotency key: the end of the first update that has it. */
  #firsts: Map<string, Promise<void>> | undefined
  /** Whose turn it is to compute. */
  #turn: Place | undefined
  #moment = 0
  #members = 0
  #base: Base | undefined
  /** Writes without an answer. */
  #underWay = 0
  #roundBytes = 0
  /** Whether more may join the writes that are under way. */
  #open = false

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  /** What the one whose turn it is computes on; undefined: it must read. */
  get base(): Base | undefined {
    return this.#base
  }

  /** A moment before which everything lies that was answered so far. */
  now(): number {
    return ++this.#moment
  }

  enter(): Place {
    this.#members++
    return { enteredAt: this.now(), begin: () => undefined }
  }

  /**
   * Resolves when an earlier update under this idempotency key is over; undefined: there is none. A repetition writes
   * nothing, so all that is computed behind it is refused: sent beside their firsts, each would cost a round of all.
   */
  firstUnder(idempotencyKey: string | Uint8Array | undefined, place: Place): Promise<void> | undefined {
    if (idempotencyKey === undefined) return undefined
    const name = idempotencyKey instanceof Uint8Array ? byteName(idempotencyKey) : idempotencyKey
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

  /** The update is over. */
  exit(place: Place): void {
    place.onExit?.()
    this.leave(place)
    if (--this.#members === 0) this.#onEmpty()
  }

  /** Resolves when it is its turn; undefined: it is now. */
  turn(place: Place): Promise<void> | undefined {
    let at = this.#waiting.length
    // Who computes again goes before all who came later.
    while (at > 0 && this.#waiting[at - 1]!.enteredAt > place.enteredAt) at--
    this.#waiting.splice(at, 0, place)
    place.begin = () => undefined
    this.#next()
    return this.#turn === place ? undefined : new Promise((resolve) => (place.begin = resolve))
  }

  /** One of the line has read: the next computes on that, unless something newer is known or under way. */
  read(base: Base): void {
    if (this.#underWay === 0 && base.since > (this.#base?.since ?? 0)) this.#base = base
  }

  /** The one whose turn it is has sent a write of `value`; the next one computes on that. */
  sent(place: Place, value: Uint8Array | undefined): void {
    this.#roundBytes += (this.#base?.value?.length ?? 0) + (value?.length ?? 0)
    this.#underWay++
    this.#base = { value, version: undefined, since: 0 }
    this.leave(place)
  }

  /** A write was answered; `base`: what the key had then, if the answer says so. */
  answered(base: Base | undefined): void {
    if (--this.#underWay > 0) return
    this.#base = base
    this.#next()
  }

  /** It waits no more, or its turn is over. */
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
      // Who comes now waits for the answers: others may want to write, too.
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
