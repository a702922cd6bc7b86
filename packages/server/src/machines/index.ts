// The loading of user-defined state machines, for the coppice command. This entry is not a public API.
export * from './archive.js'
export * from './make-group.js'
export * from './mergeables.js'
export * from './own-machine.js'
