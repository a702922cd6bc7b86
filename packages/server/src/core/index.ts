// The pure decisions of a host's supervisor, which the simulated hosts of the tests also run. This is not a public API.
export { confirmedOf, hasConfigServerIn, withCandidate, type Learned } from './learned.js'
export type { Machine } from './machine.js'
export { Reconciler, type HostFacts, type ReconcilerEffects } from './reconciler.js'
