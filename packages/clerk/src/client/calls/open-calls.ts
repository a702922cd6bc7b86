// Tracks the open calls of a clerk. A call ends when its answer arrives, its deadline passes or its signal is aborted,
// and its promise is settled exactly once. Calls that share a signal share one listener.
import { whenAborted } from '@coppice/protocol'
import type { AbortSignalLike, Clock } from '@coppice/protocol'
import type { Call } from './call.ts'
import { TimeoutQueue } from './timeout-queue.ts'

interface SignalCalls {
  readonly calls: Set<Call>
  readonly stopListening: () => void
}

export interface OpenCallsPorts {
  readonly clock: Clock
  /** The default timeout of a call, in ms. */
  readonly timeoutMs: number
  /** Schedules a call of `endTurn`. */
  readonly schedule: () => void
  /**
   * Called when a call's deadline has passed or its signal was aborted. The callback must fail the call immediately.
   */
  readonly giveUp: (call: Call, why: 'timeout' | 'aborted') => void
}

export class OpenCalls {
  readonly #ports: OpenCallsPorts
  readonly #timeouts: TimeoutQueue
  readonly #bySignal = new Map<AbortSignalLike, SignalCalls>()

  constructor(ports: OpenCallsPorts) {
    this.#ports = ports
    this.#timeouts = new TimeoutQueue(ports.clock, (call) => ports.giveUp(call, 'timeout'))
  }

  /** The number of open calls. */
  get size(): number {
    return this.#timeouts.size
  }

  get signals(): number {
    return this.#bySignal.size
  }

  begin(call: Call, timeoutMs: number, signal: AbortSignalLike | undefined): void {
    call.timeoutMs = timeoutMs
    if (timeoutMs !== this.#ports.timeoutMs) this.#timeouts.add(call, timeoutMs)
    else {
      if (!this.#timeouts.awaitsEndOfTurn) this.#ports.schedule()
      this.#timeouts.addToTurn(call)
    }
    if (signal !== undefined) this.#watch(call, signal)
  }

  succeed(call: Call, value: unknown): void {
    if (call.settled) return
    const { resolve } = call
    this.#end(call)
    resolve(value as never)
  }

  /** Resolves the call with the decoded value of [start, end) of `buffer`, or rejects it if decoding throws. */
  answer(call: Call, buffer: Uint8Array, start: number, end: number): void {
    if (call.settled) return
    const { resolve, reject, decode, context } = call
    // Mark the call as ended before decoding, because a user's codec may run any code, and may even abort this call.
    this.#end(call)
    let value: never
    try {
      value = decode(buffer, start, end, context as never) as never
    } catch (error) {
      reject(error)
      return
    }
    resolve(value)
  }

  fail(call: Call, error: unknown): void {
    if (call.settled) return
    const { reject } = call
    this.#end(call)
    reject(error)
  }

  all(): Call[] {
    return this.#timeouts.calls()
  }

  /** Starts the deadlines of this turn's calls, and stops the timer if no call is open. */
  endTurn(): void {
    this.#timeouts.endTurn(this.#ports.timeoutMs)
  }

  #end(call: Call): void {
    call.settled = true
    call.release()
    this.#timeouts.remove(call)
    if (call.signal !== undefined) this.#unwatch(call, call.signal)
    // Most callers call again in the same turn, so check for idleness only at the end of the turn.
    if (this.size === 0) this.#ports.schedule()
  }

  #watch(call: Call, signal: AbortSignalLike): void {
    call.signal = signal
    let watched = this.#bySignal.get(signal)
    if (watched === undefined) {
      const calls = new Set<Call>()
      const stopListening = whenAborted(signal, () => {
        for (const each of [...calls]) this.#ports.giveUp(each, 'aborted')
      })
      watched = { calls, stopListening }
      this.#bySignal.set(signal, watched)
    }
    watched.calls.add(call)
  }

  #unwatch(call: Call, signal: AbortSignalLike): void {
    const watched = this.#bySignal.get(signal)
    if (watched === undefined) return
    watched.calls.delete(call)
    if (watched.calls.size > 0) return
    this.#bySignal.delete(signal)
    watched.stopListening()
  }
}
