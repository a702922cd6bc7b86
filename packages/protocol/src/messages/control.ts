// Control messages are all messages except operations and reads. They are sent as JSON, and the receiver validates them
// with zod. They are rare, so clarity matters more than speed.
export * from './config-to-config.js'
export * from './config-to-replica.js'
export type { FullIn, MemoryRoom } from './fields.js'
export * from './replica-to-config.js'
export * from './replica-to-replica.js'
export * from './with-clients.js'
