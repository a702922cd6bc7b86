// The store and the schemas that several tests of typed views use.
import { textKv, type Schema, type StandardSchema } from '@coppice/vkv/core'
import { World } from '../../support/memory-clerk.ts'

export type AnySchema = Schema<unknown> | StandardSchema<unknown>

export function setUp() {
  const world = new World(1, [])
  return { world, kv: textKv(world.client(), world.ports) }
}
