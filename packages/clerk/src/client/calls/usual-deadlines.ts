// The deadlines of calls with the default timeout, which are nearly all calls. They expire in the order in which they
// started, so a list and one timer are enough.
import type { Clock, Millis } from '@coppice/protocol'
import type { Call } from './call.js'

export class UsualDeadlines {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #onDue: (call: Call) => void
  #head: Call | undefined = undefined
  #tail: Call | undefined = undefined
  /** The first call that started in this turn. Neither this call nor any later one has a deadline yet. */
  #undated: Call | undefined = undefined
  #disarm: (() => void) | undefined = undefined

  /** `onDue` must remove the call it is given. */
  constructor(clock: Clock, timeoutMs: number, onDue: (call: Call) => void) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#onDue = onDue
  }

  /** Whether `endTurn` needs to be called. */
  get undated(): boolean {
    return this.#undated !== undefined
  }

  add(call: Call): void {
    const tail = this.#tail
    call.duePrevious = tail
    if (tail === undefined) this.#head = call
    else tail.dueNext = call
    this.#tail = call
    this.#undated ??= call
  }

  remove(call: Call): void {
    const { duePrevious: previous, dueNext: next } = call
    if (this.#undated === call) this.#undated = next
    if (previous === undefined) this.#head = next
    else previous.dueNext = next
    if (next === undefined) this.#tail = previous
    else next.duePrevious = previous
    call.duePrevious = undefined
    call.dueNext = undefined
  }

  /** Sets the deadlines of the calls that started in this turn. */
  endTurn(): void {
    const first = this.#undated
    if (first === undefined) return
    const due = this.#clock.now() + this.#timeoutMs
    for (let call: Call | undefined = first; call !== undefined; call = call.dueNext) call.due = due
    this.#undated = undefined
    if (this.#disarm === undefined) this.#arm(this.#head!.due)
  }

  rest(): void {
    this.#disarm?.()
    this.#disarm = undefined
  }

  calls(): Call[] {
    const calls: Call[] = []
    for (let call = this.#head; call !== undefined; call = call.dueNext) calls.push(call)
    return calls
  }

  #arm(due: Millis): void {
    this.#disarm = this.#clock.after(Math.max(0, due - this.#clock.now()), this.#onTimer)
  }

  readonly #onTimer = (): void => {
    this.#disarm = undefined
    const now = this.#clock.now()
    for (let call = this.#head; call !== undefined && call.due <= now; call = this.#head) this.#onDue(call)
    // If the first call has no deadline yet, the timer is armed later, when the call gets its deadline.
    if (this.#head !== undefined && this.#head.due < Infinity) this.#arm(this.#head.due)
  }
}
