// The class in which releases up to 0.3.0 kept the changes for watchers, for programs that import it.
import type { Index } from '@coppice/protocol'
import type { StateCapture } from '../state/machine-types.js'
import { PIECE_CHANGES } from '../journal/pieces.js'
import { Journal } from '../journal/journal.js'
import { appendPortable, PortableChunks, PortableHistory } from '../journal/portable.js'
import type { Position } from '../journal/record.js'

/** @internal */
export interface ChangeCapture extends StateCapture {
  /** Whether the capture has yet to read this buffer. */
  needs(chunk: Uint8Array): boolean
}
/** @internal */
export interface ChangeLoader {
  add(piece: Uint8Array): void
  finish(floor: Index): void
}
/** @internal */
export type ChunkImage = Readonly<{ bytes: Uint8Array; length: number }>

/**
 * A journal without a disk.
 * @internal
 * @deprecated Use `Journal`.
 */
export class ChangeLog extends Journal {
  override seek(index: Index): Position {
    return super.seek(index)!
  }

  capture(): ChangeCapture {
    const history = new PortableHistory(this.mark(0))
    let number = 0
    const next = (): Uint8Array | undefined => {
      if (number === history.pieces) return undefined
      const piece = history.piece(number, history.blockOf(number++)?.bytes)
      return piece[0] === PIECE_CHANGES ? piece.subarray(1) : next()
    }
    const needs = (chunk: Uint8Array): boolean =>
      Array.from({ length: history.pieces - number }).some((_, i) => history.blockOf(number + i)?.bytes === chunk)
    return { next, needs, release: () => void (number = history.pieces) }
  }

  loader(): ChangeLoader {
    const chunks = new PortableChunks()
    return {
      add: (piece) => chunks.add(piece),
      finish: (floor) => {
        this.floor = floor
        for (const change of chunks.take(floor)) appendPortable(this, change)
      },
    }
  }
}
