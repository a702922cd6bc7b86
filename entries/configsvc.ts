// The pure core of the config server, with its inputs and effects. `/server` runs a config server in this process.
export { ConfigNode } from '@coppice/configsvc'
