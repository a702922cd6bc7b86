// A config server in this process: the register on disk, sockets and timers around the core.
export { hostConfigServer, startConfigServer } from './shell/config-host.js'
export type { RunningConfigServer, StartConfigServerOptions } from './shell/options.js'
export { openRegisterStore, type RegisterStore } from './shell/register-store.js'
export { openRegisterCluster } from './shell/register-cluster.js'
export { foundRegister, readStoppedRegister } from './shell/stopped-register.js'
/** @internal */
export { isRegisterFile, registerDir } from './shell/register-dir.js'
