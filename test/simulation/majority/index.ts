// The parts of the majority model that majority.mjs uses.
export { allSequences, randomLosses, randomSequence } from './generate.ts'
export { NAMED_SEQUENCES } from './named.ts'
export { runSequences, sliceOf } from './run-many.ts'
