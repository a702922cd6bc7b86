// Child processes and their channel to the parent, for the coppice command. This entry is not a public API.
export * from './child.ts'
export * from './ending.ts'
export * from './parent.ts'
export * from './processes.ts'
