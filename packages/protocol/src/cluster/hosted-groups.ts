// The specification of an additional group that a server hosts, as exchanged over HTTP and stored in the data
// directory.
import * as z from 'zod/mini'
import { nodeIdSchema } from './config-state.ts'
import type { GroupName } from './ids.ts'
import { MAX_MEMBERS } from './limits.ts'

const MAX_PATH_LENGTH = 4_000

const specFields = {
  /**
   * The module that implements the group's state machine, as the operator specified it. By default, the group runs the
   * same kind of state machine as the server's first group.
   */
  machine: z.optional(z.string().check(z.minLength(1), z.maxLength(MAX_PATH_LENGTH))),
  /** The number of members with which the group is formed. */
  wanted: z.optional(z.int().check(z.gte(1), z.lte(MAX_MEMBERS))),
}
/** This schema allows unknown fields, because a later release may have written more fields. */
const specSchema = z.object({ format: z.literal(1), ...specFields })
const hostSchema = z.strictObject({
  group: nodeIdSchema,
  ...specFields,
  /** If true, the server only checks whether it could host the group. */
  check: z.optional(z.boolean()),
  /** If true, a restore ignores the time since the backup. */
  keepExpired: z.optional(z.boolean()),
})
const dropSchema = z.strictObject({ group: nodeIdSchema })

/** The specification of a hosted group. */
export type GroupSpec = Omit<z.infer<typeof specSchema>, 'format'>
/** A request to host a group. */
export type GroupToHost = z.infer<typeof hostSchema>
/** A group that a server hosts. */
export interface GroupHere extends GroupSpec {
  readonly group: GroupName
  /** The reason why the group is not running; absent if it is. */
  readonly problem?: string | undefined
}

/** Serializes a specification for the data directory. */
export function textOfGroupSpec(spec: GroupSpec): string {
  return `${JSON.stringify({ format: 1, ...spec }, undefined, 2)}\n`
}

/** Parses a stored specification. Throws an Error that describes invalid input. */
export function groupSpecIn(text: string): GroupSpec {
  const { format: _, ...spec } = parsed(specSchema, text)
  return spec
}

/** Parses a request to host a group. Throws an Error that describes invalid input. */
export function groupToHostIn(text: string): GroupToHost {
  return parsed(hostSchema, text)
}

/** Parses a request to drop a group. Throws an Error that describes invalid input. */
export function groupToDropIn(text: string): GroupName {
  return parsed(dropSchema, text).group
}

function parsed<T extends z.ZodMiniType>(schema: T, text: string): z.infer<T> {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch {
    throw new Error('the content is not JSON')
  }
  const result = schema.safeParse(json)
  if (result.success) return result.data
  throw new Error(result.error.issues.map(({ path, message }) => [...path, message].join(': ')).join('; '))
}
