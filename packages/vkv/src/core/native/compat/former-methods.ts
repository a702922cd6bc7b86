// The names that earlier releases gave to methods of KvMachine.
import type { Millis } from '@coppice/protocol'
import type { StateCapture } from '@coppice/replica'

/** @internal */
export abstract class FormerMethods {
  abstract allowedWhenFull(buffer: Uint8Array, start: number, end: number): boolean
  abstract legacyRejection(buffer: Uint8Array, start: number, end: number): string | undefined
  abstract readsExpired(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean
  abstract getHistory(): StateCapture
  abstract addHistory(piece: Uint8Array): void

  /** @deprecated Use `allowedWhenFull`. */
  needsNoRoom(buffer: Uint8Array, start: number, end: number): boolean {
    return this.allowedWhenFull(buffer, start, end)
  }

  /** @deprecated Use `legacyRejection`. */
  refusalInWords(buffer: Uint8Array, start: number, end: number): string | undefined {
    return this.legacyRejection(buffer, start, end)
  }

  /** @deprecated Use `readsExpired`. */
  isOver(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean {
    return this.readsExpired(buffer, start, end, elapsedMs)
  }

  /** @deprecated Use `getHistory`. */
  getMemories(): StateCapture {
    return this.getHistory()
  }

  /** @deprecated Use `addHistory`. */
  addMemories(piece: Uint8Array): void {
    this.addHistory(piece)
  }
}
