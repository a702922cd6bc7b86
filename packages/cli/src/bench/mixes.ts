// The named workloads, with the share of each kind of operation and the key distribution. A to F are the published
// mixes of YCSB (Cooper et al., SoCC'10), without E because it scans. The others are for comparisons with plain stores.
import type { Distribution } from './key-chooser.ts'

export const KINDS = ['get', 'put', 'insert', 'readModifyWrite'] as const
/**
 * A kind of operation. `readModifyWrite` is a get followed by a put of the same key, as in YCSB; its latency covers
 * both calls.
 */
export type Kind = (typeof KINDS)[number]
/** An index into KINDS, which the hot path uses instead of the name. */
export type KindIndex = 0 | 1 | 2 | 3
export const GET: KindIndex = 0
export const PUT: KindIndex = 1
export const INSERT: KindIndex = 2
export const READ_MODIFY_WRITE: KindIndex = 3

export interface Mix {
  /** The fraction of all operations per kind. The fractions add up to 1. */
  readonly shares: Readonly<Partial<Record<Kind, number>>>
  readonly distribution: Distribution
}

const mixes = {
  'ycsb-a': { shares: { get: 0.5, put: 0.5 }, distribution: 'zipfian' },
  'ycsb-b': { shares: { get: 0.95, put: 0.05 }, distribution: 'zipfian' },
  'ycsb-c': { shares: { get: 1 }, distribution: 'zipfian' },
  'ycsb-d': { shares: { get: 0.95, insert: 0.05 }, distribution: 'latest' },
  'ycsb-f': { shares: { get: 0.5, readModifyWrite: 0.5 }, distribution: 'zipfian' },
  put: { shares: { put: 1 }, distribution: 'uniform' },
  get: { shares: { get: 1 }, distribution: 'uniform' },
  mixed50: { shares: { get: 0.5, put: 0.5 }, distribution: 'uniform' },
  get95: { shares: { get: 0.95, put: 0.05 }, distribution: 'uniform' },
} satisfies Record<string, Mix>

export type MixName = keyof typeof mixes
export const MIXES: Readonly<Record<MixName, Mix>> = mixes
export const MIX_NAMES = Object.keys(mixes) as MixName[]

/** Whether the mix reads keys, which must then be loaded first. */
export function reads({ shares }: Mix): boolean {
  return (shares.get ?? 0) > 0 || (shares.readModifyWrite ?? 0) > 0
}

/** Formats a mix as "50 % get, 50 % put". */
export function sharesText({ shares }: Mix): string {
  return KINDS.filter((kind) => shares[kind] !== undefined)
    .map((kind) => `${(shares[kind]! * 100).toFixed(0)} % ${kind === 'readModifyWrite' ? 'read-modify-write' : kind}`)
    .join(', ')
}
