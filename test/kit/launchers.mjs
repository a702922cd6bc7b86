// The parts of the kit that the compiled benchmarks load.
export { Cluster } from './cluster.ts'
export { Host } from './host.ts'
export { freePorts, until } from './index.mjs'
export { startEtcd } from './servers.mjs'
