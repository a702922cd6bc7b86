// The pure core of the config server, with its inputs and effects. `/server` runs a config server in this process.
export * from './core/io.js'
export { ConfigNode } from './core/config-node.js'
export type { ConfigView } from './core/view.js'
export { ZERO_BALLOT, compareBallots, sameBallot } from './core/register/ballot.js'
export { foundingRegister, type FoundedGroup, type Founding } from './core/register/founding.js'
export { hasEnded } from './core/group/ended.js'
export { clusterFactsOf, listsToConfirm, registeredAddress } from './core/register/relocation.js'
export { delayReport } from './core/liveness/own-health.js'
