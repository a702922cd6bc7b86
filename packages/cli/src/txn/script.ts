// The file format of `coppice txn`: JSON that zod validates. An error gives the location of the mistake.
import { problemOfText } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import * as z from 'zod'
import { durationSchema } from '../settings/values.ts'
import { parseJsonText } from '../base/text-file.ts'

// A string without lone surrogates. A lone surrogate cannot be encoded in UTF-8, so a different string would be stored.
const textSchema = z.string().refine((text) => problemOfText(text) === undefined, {
  error: ({ input }) => problemOfText(String(input)) ?? 'is not a valid string',
})
const key = textSchema.min(1)
const version = z.int().min(0)
const text = { value: textSchema.optional(), valueBase64: z.base64().optional() }
const isOneValue = (part: { value?: string | undefined; valueBase64?: string | undefined }): boolean =>
  (part.value === undefined) !== (part.valueBase64 === undefined)

const condition = z
  .strictObject({
    key,
    exists: z.boolean().optional(),
    version: version.optional(),
    versionNot: version.optional(),
    versionBelow: version.optional(),
    versionAbove: version.optional(),
    valueNot: textSchema.optional(),
    ...text,
  })
  .refine(
    (part) => Object.keys(part).length > 1,
    'needs a condition on its key, such as "version", "value" or "exists"',
  )
  .refine(
    (part) => part.value === undefined || part.valueBase64 === undefined,
    'cannot have both "value" and "valueBase64"',
  )
const lifetime = { ttl: durationSchema.optional(), session: z.int().min(1).optional() }
const put = z
  .strictObject({ put: key, ...text, ...lifetime })
  .refine(isOneValue, 'needs either "value" or "valueBase64"')
const step = z.union([put, z.strictObject({ delete: key }), z.strictObject({ get: key })], {
  error:
    'must be {"put": KEY, "value": TEXT} (optionally with a "ttl" such as "5m" or a "session" id), {"delete": KEY} or {"get": KEY}',
})
const script = z.strictObject({
  idempotencyKey: textSchema.min(1).optional(),
  idempotencyTtl: durationSchema.optional(),
  if: z.array(condition).default([]),
  // `then` is an array and not a function, so `await` does not mistake the script for a promise.
  // oxlint-disable-next-line unicorn/no-thenable
  then: z.array(step).default([]),
  else: z.array(step).default([]),
})

export type TxnScript = z.output<typeof script>
export type TxnStep = z.output<typeof step>

/** Throws a usage error that describes the problem. `name` identifies the file in that error. */
export function parseTxnScript(source: string, name: string): TxnScript {
  const parsed = script.safeParse(parseJsonText(source, name))
  if (!parsed.success) throw new ExitError(EXIT.usage, `${name}: ${z.prettifyError(parsed.error)}`)
  return parsed.data
}

export function bytesOfValue(part: { value?: string | undefined; valueBase64?: string | undefined }): Buffer {
  return part.value === undefined ? Buffer.from(part.valueBase64!, 'base64') : Buffer.from(part.value)
}
