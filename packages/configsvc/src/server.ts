// A config server in this process: the register on disk, sockets and timers around the core.
export { hostConfigServer, startConfigServer } from './shell/config-host.ts'
export type { RunningConfigServer, StartConfigServerOptions } from './shell/options.ts'
export { openRegisterStore, type RegisterStore } from './shell/register-store.ts'
export { openRegisterCluster } from './shell/register-cluster.ts'
export { foundRegister, readStoppedRegister } from './shell/stopped-register.ts'
export { isRegisterFile, registerDir } from './shell/register-dir.ts'
