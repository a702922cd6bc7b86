// Keeps a write's place in the order of its connection while the write takes more than one request
// (PROTOCOL 6, rule O3). From the first answer that calls for another request until the write ends, the
// later ordered writes are paused, and the further requests of this write pass them as unordered ones.
import { CoppiceError } from '@coppice/protocol'
import type { ClerkLike, SubmitOptions, WritePause } from '../api.js'

/**
 * The place of one write. Its owner must call `release` when the write has ended.
 * @internal
 */
export class WriteSlot {
  readonly #clerk: ClerkLike
  readonly #ordered: boolean | undefined
  #pause: WritePause | undefined = undefined
  /** The error of the last request, if that request may still be executed. */
  #inDoubt: CoppiceError | undefined = undefined

  /** `ordered` is the option of the write. */
  constructor(clerk: ClerkLike, ordered: boolean | undefined) {
    this.#clerk = clerk
    this.#ordered = ordered
  }

  /** Pauses later writes. To keep the order, it must be called in the same tick in which an answer arrives. */
  hold(): void {
    this.#pause ??= this.#clerk.pauseWrites?.(this.#ordered)
  }

  /** Submits one request of the write. Holds the place if the servers do not support it yet, or if `isUnfinished(reply)`. */
  submit(
    operation: Uint8Array,
    options: SubmitOptions,
    isUnfinished: (reply: Uint8Array) => boolean,
  ): Promise<Uint8Array> {
    const ordered = this.#pause === undefined ? this.#ordered : false
    const onSettled = (result: unknown): void => {
      if (result instanceof CoppiceError && result.outcome === 'unknown') this.#inDoubt = result
      if (result instanceof CoppiceError ? result.unsupported : isUnfinished(result as Uint8Array)) this.hold()
    }
    return this.#clerk.submit(operation, { ...options, ordered, onSettled })
  }

  /** Up to `limit` of the operations that wait for this write. */
  waiting(limit: number): Uint8Array[] {
    return this.#pause?.waiting(limit) ?? []
  }

  /** Lets later writes continue, as soon as no request of this write can overtake them. */
  release(): void {
    const pause = this.#pause
    if (pause === undefined) return
    this.#pause = undefined
    if (this.#inDoubt === undefined) pause.resume()
    else this.#clerk.resolve(this.#inDoubt).then(pause.resume, pause.resume)
  }
}
