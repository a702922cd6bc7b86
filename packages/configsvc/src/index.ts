// The pure core of the config server, with its inputs and effects. `/server` runs a config server in this process.
export * from './core/io.ts'
export { ConfigNode } from './core/config-node.ts'
export type { ConfigView } from './core/view.ts'
export { ZERO_BALLOT, compareBallots, sameBallot } from './core/register/ballot.ts'
export { foundingRegister, type FoundedGroup, type Founding } from './core/register/founding.ts'
export { hasEnded } from './core/group/ended.ts'
export { clusterFactsOf, listsToConfirm, registeredAddress } from './core/register/relocation.ts'
export { delayReport } from './core/liveness/own-health.ts'
