// The request window of one session (PROTOCOL 6): a ring buffer of the requests that have an id and no known outcome
// yet. For an abandoned request the clerk sends a Skip (a cancellation). The request keeps its slot until the reply to
// the Skip reports the outcome.
import { BULK_OPERATION_BYTES, CLERK_WINDOW, RangeCounter, assert } from '@coppice/protocol'
import type { RequestId } from '@coppice/protocol'
import type { Call } from '../calls/call.ts'

const NONE: readonly (Call | undefined)[] = Array.from({ length: CLERK_WINDOW }, () => undefined)

export class RequestWindow {
  /** The id the next request will get. */
  nextId: RequestId = 1
  /**
   * The number of requests that have an id and whose callers are still waiting. `liveBytes` is the total size of these
   * requests' operations.
   */
  live = 0
  liveBytes = 0
  /** The number of requests in `live` whose operation is large. */
  liveLarge = 0
  /** The number of requests whose outcome is not known yet, including abandoned requests. */
  size = 0
  readonly #complete = new RangeCounter(1, CLERK_WINDOW)
  /** Allocated with the first request, because most sessions of most clerks are never used. */
  #ring: (Call | undefined)[] | undefined = undefined

  /** The lowest id of a request that is not complete. */
  get firstIncomplete(): RequestId {
    return this.#complete.low
  }

  /** Whether the window has space for one more request. */
  get open(): boolean {
    return this.nextId < this.firstIncomplete + CLERK_WINDOW
  }

  /** The incomplete request with this id. */
  get(id: RequestId): Call | undefined {
    if (id < this.firstIncomplete || id >= this.nextId) return undefined
    return this.#ring![id % CLERK_WINDOW]
  }

  /** Assigns the next id to `call`. */
  add(call: Call): void {
    assert(this.open && call.id === 0, 'a request gets one id, inside the window')
    call.id = this.nextId++
    this.#ring ??= NONE.slice()
    this.#ring[call.id % CLERK_WINDOW] = call
    this.size++
    this.live++
    this.liveBytes += call.size
    if (call.size > BULK_OPERATION_BYTES) this.liveLarge++
  }

  /**
   * Records that the caller has stopped waiting for the call. Must be called before the call releases its buffer,
   * because this method reads the call's size.
   */
  abandon(call: Call): void {
    this.live--
    this.liveBytes -= call.size
    if (call.size > BULK_OPERATION_BYTES) this.liveLarge--
  }

  /** Removes a request whose outcome is known. If the call is already `settled`, its caller abandoned it earlier. */
  complete(call: Call): void {
    assert(this.get(call.id) === call, 'a request completes once')
    if (!call.settled) this.abandon(call)
    this.#ring![call.id % CLERK_WINDOW] = undefined
    this.size--
    this.#complete.add(call.id, call.id + 1)
  }

  /** Empties the window for a new session and returns the incomplete requests, in order. */
  reset(): Call[] {
    const calls: Call[] = []
    for (let id = this.firstIncomplete; id < this.nextId; id++) {
      const call = this.#ring![id % CLERK_WINDOW]
      if (call === undefined) continue
      calls.push(call)
      this.#ring![id % CLERK_WINDOW] = undefined
    }
    this.#complete.reset(1)
    this.nextId = 1
    this.live = 0
    this.liveBytes = 0
    this.liveLarge = 0
    this.size = 0
    return calls
  }
}
