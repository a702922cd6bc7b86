// Times out all open calls of a clerk with a single timer. Calls that are due at the same time share a bucket, and a
// heap orders the buckets, so a call costs neither a timer nor an object.
import type { Clock, Millis } from '@coppice/protocol'
import type { Call } from './call.ts'

/** The width of a bucket, in ms. A call may time out this much later than requested. Long timeouts use wider ones. */
const BUCKET_MS = 10
const LONG_TIMEOUT_MS = 20_000
const LONG_BUCKET_MS = 500

/** A list of calls, in the order of their start. */
export class Bucket {
  due: Millis = Infinity
  head: Call | undefined = undefined
  tail: Call | undefined = undefined
  /** The index in the heap, or -1 for the bucket of the current turn. */
  position = -1
  /** Orders buckets that are due at the same time. */
  sequence = 0
}

export class TimeoutQueue {
  /** The number of open calls. */
  size = 0
  readonly #clock: Clock
  readonly #onDue: (call: Call) => void
  /** The calls of `addToTurn` since the last `endTurn`. */
  #turn = new Bucket()
  /** The buckets of `add`. */
  readonly #bucketByDue = new Map<Millis, Bucket>()
  /** A binary heap, ordered by `due`. Invariant: none of its buckets is empty. */
  readonly #heap: Bucket[] = []
  #scheduled = 0
  #armedFor: Millis = Infinity
  #disarm: (() => void) | undefined = undefined

  /** `onDue` must remove the call that it is given. */
  constructor(clock: Clock, onDue: (call: Call) => void) {
    this.#clock = clock
    this.#onDue = onDue
  }

  /** Whether a call waits for `endTurn` to start its timeout. */
  get awaitsEndOfTurn(): boolean {
    return this.#turn.head !== undefined
  }

  add(call: Call, timeoutMs: number): void {
    const width = timeoutMs > LONG_TIMEOUT_MS ? LONG_BUCKET_MS : BUCKET_MS
    const due = Math.ceil((this.#clock.now() + timeoutMs) / width) * width
    let bucket = this.#bucketByDue.get(due)
    if (bucket === undefined) {
      this.#bucketByDue.set(due, (bucket = new Bucket()))
      this.#schedule(bucket, due)
    }
    this.#append(bucket, call)
  }

  /** Adds a call with the default timeout, as nearly all calls have, without reading the clock. */
  addToTurn(call: Call): void {
    this.#append(this.#turn, call)
  }

  /** Starts the timeout of this turn's calls, and cancels the timer if no call is open. */
  endTurn(defaultTimeoutMs: number): void {
    if (this.size === 0) this.#arm(Infinity)
    if (!this.awaitsEndOfTurn) return
    this.#schedule(this.#turn, this.#clock.now() + defaultTimeoutMs)
    this.#turn = new Bucket()
  }

  remove(call: Call): void {
    const { bucket, duePrevious: previous, dueNext: next } = call
    if (bucket === undefined) return
    if (previous === undefined) bucket.head = next
    else previous.dueNext = next
    if (next === undefined) bucket.tail = previous
    else next.duePrevious = previous
    call.bucket = undefined
    call.duePrevious = undefined
    call.dueNext = undefined
    this.size--
    if (bucket.head === undefined && bucket !== this.#turn) this.#drop(bucket)
  }

  /** All open calls, in the order in which they are due. */
  calls(): Call[] {
    const calls: Call[] = []
    for (const bucket of [...[...this.#heap].sort(compare), this.#turn]) {
      for (let call = bucket.head; call !== undefined; call = call.dueNext) calls.push(call)
    }
    return calls
  }

  #append(bucket: Bucket, call: Call): void {
    call.bucket = bucket
    call.duePrevious = bucket.tail
    if (bucket.tail === undefined) bucket.head = call
    else bucket.tail.dueNext = call
    bucket.tail = call
    this.size++
  }

  #schedule(bucket: Bucket, due: Millis): void {
    bucket.due = due
    bucket.sequence = this.#scheduled++
    this.#sift(bucket, this.#heap.length)
    if (due < this.#armedFor) this.#arm(due)
  }

  /** The timer stays armed: firing once in vain is cheaper than moving it after every reply. */
  #drop(bucket: Bucket): void {
    if (this.#bucketByDue.get(bucket.due) === bucket) this.#bucketByDue.delete(bucket.due)
    const last = this.#heap.pop()!
    if (last !== bucket) this.#sift(last, bucket.position)
  }

  #arm(due: Millis): void {
    this.#disarm?.()
    this.#armedFor = due
    this.#disarm = due === Infinity ? undefined : this.#clock.after(Math.max(0, due - this.#clock.now()), this.#onTimer)
  }

  readonly #onTimer = (): void => {
    this.#disarm = undefined
    this.#armedFor = Infinity
    const now = this.#clock.now()
    while (this.#heap.length > 0 && this.#heap[0]!.due <= now) this.#onDue(this.#heap[0]!.head!)
    if (this.#heap.length > 0) this.#arm(this.#heap[0]!.due)
  }

  /** Puts the bucket into the heap, starting from the free position `at`. */
  #sift(bucket: Bucket, at: number): void {
    const heap = this.#heap
    for (let up = (at - 1) >> 1; at > 0 && compare(bucket, heap[up]!) < 0; up = (at - 1) >> 1) {
      this.#place(heap[up]!, at)
      at = up
    }
    for (let down = 2 * at + 1; down < heap.length; down = 2 * at + 1) {
      if (down + 1 < heap.length && compare(heap[down + 1]!, heap[down]!) < 0) down++
      if (compare(bucket, heap[down]!) < 0) break
      this.#place(heap[down]!, at)
      at = down
    }
    this.#place(bucket, at)
  }

  #place(bucket: Bucket, at: number): void {
    this.#heap[at] = bucket
    bucket.position = at
  }
}

function compare(a: Bucket, b: Bucket): number {
  return a.due === b.due ? a.sequence - b.sequence : a.due - b.due
}
