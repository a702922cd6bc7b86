// The interface of the scrub to its host (PROTOCOL 7 V6).
import type { Index, Millis } from '@coppice/protocol'

/** The addresses [from, to) of the value files. */
export interface AddressRange {
  readonly from: number
  readonly to: number
}

/** The next piece that a pass reads. The parts are in the order of a pass. */
export type ScrubCursor =
  | { readonly part: 'log'; readonly from: Index }
  | { readonly part: 'snapshot'; readonly chunk: number }
  /** `after` is a key, in Latin-1. */
  | { readonly part: 'values'; readonly after?: string }
  | { readonly part: 'history'; readonly below: number }

/** The progress from which the scrub continues after a restart. Losing it only repeats or delays work. */
export interface ScrubProgress {
  /** The wall-clock time at which the last complete pass ended. */
  readonly endedAt?: Millis | undefined
  readonly pass?: { readonly cursor: ScrubCursor; readonly isUrgent: boolean } | undefined
  /** An address range that covers the values that are known to be damaged. */
  readonly damaged?: AddressRange | undefined
  /** The newest of `ValueStore.cured`. */
  readonly cured?: readonly number[]
}

/** A check fails if it finds damage. */
export type ScrubRequest =
  /** Verifies the metadata, and writes it again if it is damaged. */
  | { readonly op: 'checkMetadata' }
  /** Verifies some records, and returns the next index as a u53 unless the log has ended. No record follows damage in its file. */
  | { readonly op: 'checkLog'; readonly from: Index }
  /** Returns this chunk of the committed snapshot, unless it has fewer. */
  | { readonly op: 'checkSnapshot'; readonly chunk: number }
  /** Replaces these fields of the saved progress. */
  | { readonly op: 'saveScrub'; readonly progress: ScrubProgress }

export interface ScrubOptions {
  readonly progress: ScrubProgress
  /** The wall clock minus the core's clock. */
  readonly wallOffsetMs: Millis
}

/** Files that were found deleted or truncated. */
export interface FileDamage {
  readonly reason: string
  /** The values that are missing now. */
  readonly values?: AddressRange | undefined
  /** True if the host has written the file again, with all of its bytes. */
  readonly isRestored?: boolean
}

export function isScrubRequest(request: { readonly op: string }): request is ScrubRequest {
  const { op } = request
  return op === 'checkMetadata' || op === 'checkLog' || op === 'checkSnapshot' || op === 'saveScrub'
}

/** Returns the smallest range that covers both. */
export function covering(range: AddressRange | undefined, { from, to }: AddressRange): AddressRange {
  return { from: Math.min(from, range?.from ?? from), to: Math.max(to, range?.to ?? to) }
}

export function rangeOf({ address, length }: { readonly address: number; readonly length: number }): AddressRange {
  return { from: address, to: address + length }
}
