// What a server is told of a further group that it shall host, and what it answers when somebody asks
// which ones it has: by HTTP, and in its data directory.
import { z } from 'zod'
import { nodeIdSchema } from './config-state.js'
import type { GroupName } from './ids.js'
import { MAX_MEMBERS } from './limits.js'

const MAX_PATH_LENGTH = 4_000

const specFields = {
  /** File of the machine, as somebody named it; absent: the server's own kind. */
  machine: z.string().min(1).max(MAX_PATH_LENGTH).optional(),
  /** Members that the group shall have when it is formed. */
  wanted: z.number().int().min(1).max(MAX_MEMBERS).optional(),
}
/** A later version may have written more. */
const specSchema = z.object({ format: z.literal(1), ...specFields })
const hostSchema = z.strictObject({
  group: nodeIdSchema,
  ...specFields,
  /** It is only to say whether it can. */
  check: z.boolean().optional(),
})
const dropSchema = z.strictObject({ group: nodeIdSchema })

/** What a server was told of a group. */
export type GroupSpec = Omit<z.infer<typeof specSchema>, 'format'>
/** A group that a server shall host. */
export type GroupToHost = z.infer<typeof hostSchema>
/** A group that a server hosts. */
export interface GroupHere extends GroupSpec {
  readonly group: GroupName
  /** Why it does not run now; absent: it does. */
  readonly problem?: string | undefined
}

/** As it is kept on the disk. */
export function textOfGroupSpec(spec: GroupSpec): string {
  return `${JSON.stringify({ format: 1, ...spec }, undefined, 2)}\n`
}

/** Throws an Error that says what is wrong with the text. */
export function groupSpecIn(text: string): GroupSpec {
  const { format: _, ...spec } = parsed(specSchema, text)
  return spec
}

/** Throws an Error that says what is wrong with the text. */
export function groupToHostIn(text: string): GroupToHost {
  return parsed(hostSchema, text)
}

/** Throws an Error that says what is wrong with the text. */
export function groupToDropIn(text: string): GroupName {
  return parsed(dropSchema, text).group
}

function parsed<T extends z.ZodType>(schema: T, text: string): z.infer<T> {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch {
    throw new Error('it is not JSON')
  }
  const result = schema.safeParse(json)
  if (result.success) return result.data
  throw new Error(result.error.issues.map(({ path, message }) => [...path, message].join(': ')).join('; '))
}
