// The loading of user-defined state machines, for the coppice command. This entry is not a public API.
export * from './archive.ts'
export * from './make-group.ts'
export * from './mergeables.ts'
export * from './own-machine.ts'
