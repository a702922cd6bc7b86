// The pure decisions of a host's supervisor, which the simulated hosts of the tests also run. This is not a public API.
export { confirmedOf, hasConfigServerIn, withCandidate, type Learned } from './learned.ts'
export type { Machine } from './machine.ts'
export { Reconciler, type HostFacts, type ReconcilerEffects } from './reconciler.ts'
