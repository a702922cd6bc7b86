// Child processes and their channel to the parent, for the coppice command. This entry is not a public API.
export * from './child.js'
export * from './ending.js'
export * from './parent.js'
export * from './processes.js'
