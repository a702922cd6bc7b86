// The kinds of pieces of which a snapshot consists. The first byte of a piece is its kind.
import type { Index, Millis, Writer } from '@coppice/protocol'

/**
 * A snapshot begins with a prelude. Each piece of a state machine's history is also stored as a prelude, followed by
 * that data. The last prelude counts.
 */
export const PIECE_PRELUDE = 0
export const PIECE_TABLE = 1
export const PIECE_MACHINE = 2
export const PIECE_CHANGES = 3
/** Access tokens. Such pieces exist since log format 3, and only if the group has tokens. */
export const PIECE_TOKENS = 4
/**
 * A part of a journal in a transfer, for a replica that has asked for it. It is never stored as a chunk.
 *
 *   u8 kind · u32 0 · mark  |  u8 kind · u32 number, from 1 · u53 position · bytes
 */
export const PIECE_JOURNAL = 5

/** `changesFloor` is the index from which the snapshot holds all changes. */
export function writePrelude(out: Writer, elapsedMs: Millis, changesFloor: Index): void {
  out.u8(PIECE_PRELUDE)
  out.u53(elapsedMs)
  out.u53(changesFloor)
}
