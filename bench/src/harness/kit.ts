// The parts of the test kit that the benchmarks use.
export { Cluster, type ClusterOptions, type Placement } from '../../../test/kit/cluster.ts'
export { supervise } from '../../../test/kit/command.mjs'
export { Host } from '../../../test/kit/host.ts'
export { freeAddress, freePort, until, within } from '../../../test/kit/index.mjs'
export { Network } from '../../../test/kit/network.mjs'
export { allGone } from '../../../test/kit/processes.mjs'
export { isInstalled, PATIENCE_MS, run, startCoppice, startEtcd, stop } from '../../../test/kit/servers.mjs'
