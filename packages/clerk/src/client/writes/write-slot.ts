// Preserves the order of a connection's writes when one write needs more than one request (PROTOCOL 6, rule O3). As
// soon as a reply shows that another request is needed, the connection's later ordered writes are paused until this
// write ends. The remaining requests of this write are sent as unordered requests, so that they overtake the paused
// writes.
import { CoppiceError } from '@coppice/protocol'
import type { ClerkLike, SubmitOptions, WritePause } from '../api.ts'

/**
 * Reserves one write's position among the ordered writes of its connection. The owner must call `release` when the
 * write has ended.
 */
export class WriteSlot {
  readonly #clerk: ClerkLike
  readonly #ordered: boolean | undefined
  #pause: WritePause | undefined = undefined
  /** The error of the last request, if that request may still be executed. */
  #inDoubt: CoppiceError | undefined = undefined

  /** `ordered` is the value of the write's `ordered` option, or undefined to use the connection's default. */
  constructor(clerk: ClerkLike, ordered: boolean | undefined) {
    this.#clerk = clerk
    this.#ordered = ordered
  }

  /**
   * Pauses the connection's later writes. To preserve their order, call this method synchronously when the reply to
   * this write's request arrives.
   */
  hold(): void {
    this.#pause ??= this.#clerk.pauseWrites?.(this.#ordered)
  }

  /**
   * Submits one request of the write. Pauses later writes if the servers do not support the operation yet, or if
   * `isUnfinished` returns true for the reply or `isRetried` for the error.
   */
  submit(
    operation: Uint8Array,
    options: SubmitOptions,
    isUnfinished: (reply: Uint8Array) => boolean,
    isRetried?: (error: CoppiceError) => boolean,
  ): Promise<Uint8Array> {
    const ordered = this.#pause === undefined ? this.#ordered : false
    const onSettled = (result: unknown): void => {
      if (result instanceof CoppiceError && result.outcome === 'unknown') this.#inDoubt = result
      if (
        result instanceof CoppiceError ? result.unsupported || isRetried?.(result) : isUnfinished(result as Uint8Array)
      )
        this.hold()
    }
    return this.#clerk.submit(operation, { ...options, ordered, onSettled })
  }

  /** Returns up to `limit` of the operations that are paused until this write ends. */
  waiting(limit: number): Uint8Array[] {
    return this.#pause?.waiting(limit) ?? []
  }

  /**
   * Resumes the connection's later writes. If a request of this write has an unknown outcome, the later writes resume
   * only after that outcome is resolved. Otherwise the request could still be executed after the later writes.
   */
  release(): void {
    const pause = this.#pause
    if (pause === undefined) return
    this.#pause = undefined
    if (this.#inDoubt === undefined) pause.resume()
    else this.#clerk.resolve(this.#inDoubt).then(pause.resume, pause.resume)
  }
}
