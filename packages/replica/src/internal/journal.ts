// The formats and rules of the journal and the values, for the simulator's model of a store. This is not a public API.
export { contiguousStart } from '../core/journal/block-reader.ts'
export { decodeMark, storedEnd } from '../core/journal/mark.ts'
export type { FillRequest } from '../core/journal/requests.ts'
export { isScrubRequest, type ScrubProgress } from '../core/journal/scrub-ports.ts'
export { markNeededValues } from '../core/journal/values/needed-values.ts'
export { unpackBlock, unpackChunk } from '../core/journal/values/packing.ts'
export type { ValueDisk, ValueRequest } from '../core/journal/values/ports.ts'
export { Sweep, type SweptFile } from '../core/journal/values/sweep.ts'
