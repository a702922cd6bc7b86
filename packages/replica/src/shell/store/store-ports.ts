// Everything outside itself that a store uses (PROTOCOL 7). The simulator runs the same store on its own files, clock and
// randomness, and with small files.
import { monotonicMs, nextTurn, randomSeed, sleep } from '@coppice/runtime'
import { afterSending, explainNoSpace, Housekeeping, nodeFiles, openLmdb } from '@coppice/runtime/server'
import type { FileSystem, Lmdb, LmdbOptions, SpacePorts } from '@coppice/runtime/server'

const MiB = 1024 * 1024

/** The sizes at which the store begins a new file, in bytes. */
export interface FileSizes {
  /** The segments of the log double in size up to `segment`, so that a small store has a small directory. */
  readonly firstSegment: number
  readonly segment: number
  readonly journal: number
  /** Compacting a value file needs at most this much free space. */
  readonly values: number
  /** lmdb's file is not replaced for less unused space than this. */
  readonly lmdbSlack: number
}

export interface StorePorts extends SpacePorts {
  readonly fs: FileSystem
  readonly openLmdb: (path: string, options: LmdbOptions) => Lmdb
  readonly sizes: FileSizes
  /** A monotonic clock, in ms. */
  readonly now: () => number
  readonly nextTurn: () => Promise<void>
  /** Calls `run` at the end of this turn of the event loop, after the turn's messages have been sent. */
  readonly afterSending: (run: () => void) => void
  /** Calls `run` once after `delayMs`, or later while the process is idle. */
  readonly housekeeping: (run: () => void, delayMs: number) => { cancel(): void }
  /** Returns 32 random bits. */
  readonly random: () => number
}

export const SYSTEM_PORTS: StorePorts = {
  fs: nodeFiles,
  openLmdb,
  sizes: { firstSegment: MiB, segment: 16 * MiB, journal: 16 * MiB, values: 32 * MiB, lmdbSlack: 32 * MiB },
  now: monotonicMs,
  sleep,
  explainNoSpace,
  nextTurn,
  afterSending,
  housekeeping: (run, delayMs) => new Housekeeping(run, delayMs),
  random: randomSeed,
}
