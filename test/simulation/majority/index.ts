// The parts of the majority model that majority.mjs uses.
export { allSequences, randomLosses, randomSequence } from './generate.js'
export { NAMED_SEQUENCES } from './named.js'
export { runSequences, sliceOf } from './run-many.js'
