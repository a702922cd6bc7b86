// Control messages are all messages except operations and reads. They are sent as JSON, and the receiver validates them
// with zod. They are rare, so clarity matters more than speed.
export * from './config-to-config.ts'
export * from './config-to-replica.ts'
export type { FullIn, MemoryRoom } from './fields.ts'
export * from './replica-to-config.ts'
export * from './replica-to-replica.ts'
export * from './with-clients.ts'
