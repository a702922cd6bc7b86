// A config server in this process, with its register on disk and its HTTP interface.
export { startConfigServer } from '@coppice/server/configsvc'
export type { RunningConfigServer, StartConfigServerOptions } from '@coppice/server/configsvc'
