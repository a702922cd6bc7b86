// Fields that are shared by the control messages of several kinds of links.
import * as z from 'zod/mini'
import { nodeIdSchema } from '../cluster/config-state.ts'

export const index = z.int().check(z.gte(0))
export const text = z.string().check(z.maxLength(2000))
export const tag = z.string().check(z.maxLength(64))
export const group = nodeIdSchema
/** A server's id, or '' for none. */
export const nobodyOrNode = z.union([nodeIdSchema, z.literal('')])
/** The state machine and log versions that a program supports, oldest first. */
export const versions = /* @__PURE__ */ (() => z.array(tag).check(z.maxLength(256)))()
/** A server's memory limit and its free memory, in bytes. */
export const memory = /* @__PURE__ */ z.strictObject({ freeBytes: index, limitBytes: index })
/** A server's memory limit and its free memory, in bytes. */
export type MemoryRoom = z.infer<typeof memory>
/** The projected time until the disk and the memory are full. A field is absent if usage is not growing. */
export const fullIn = /* @__PURE__ */ (() =>
  z.strictObject({ diskMs: z.optional(index), memoryMs: z.optional(index) }))()
/** The projected time until a server's disk and memory are full, in ms. */
export type FullIn = z.infer<typeof fullIn>
/** See `DeployedCode`. */
export const deployedCode = z.strictObject({
  version: text,
  of: z.enum(['files', 'functions']),
  digest: tag,
  storedSteps: z.optional(tag),
})
