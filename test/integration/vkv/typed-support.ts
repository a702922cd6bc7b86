// The store and the schemas that several tests of typed views use.
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { textKv, type Schema, type StandardSchema } from '@coppice/vkv/core'
import { World } from '../../unit/vkv/memory-clerk.js'

export type AnySchema = Schema<unknown> | StandardSchema<unknown>

export function setUp() {
  const world = new World(1)
  return { world, kv: textKv(world.client(), world.ports) }
}

export const cents = z.number().transform((each) => Math.round(each * 100) / 100)
export const order = z.object({ n: z.number(), discount: z.number().optional() })

/** The schema itself, and two wrappers that conceal its parts. */
export const formsOf = (schema: StandardSchema<unknown> & Schema<unknown>): AnySchema[] => [
  schema,
  { '~standard': { validate: (value) => schema['~standard'].validate(value) } },
  { parse: (value) => schema.parse(value) },
]
export const ZODS = [z, z3 as unknown as typeof z]
