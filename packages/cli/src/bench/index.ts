// @coppice/cli/bench: the load generator, for the programs that compare stores with it.
export { Histogram } from './histogram.ts'
export { MIX_NAMES, MIXES, reads } from './mixes.ts'
export { cpuMicrosPerOp, latencyMs } from './report.ts'
export { Random } from './random.ts'
export { runBench } from './run.ts'
export type { CoppiceOptions } from './coppice-store.ts'
export type { Dataset } from './dataset.ts'
export type { MixName } from './mixes.ts'
export type { LatencyMs } from './report.ts'
export type { BenchObserver, BenchResult, Watched } from './run.ts'
export type { BenchSpec } from './spec.ts'
export type { Store } from './store.ts'

/** The module URL of the store adapter for Coppice. */
export const COPPICE_STORE = new URL('./coppice-store.ts', import.meta.url).href
