// The lossless form of `kv export` and `kv import`: one line of JSON for each key. `kv import` also reads the array
// that `consul kv export` prints.
import { MAX_KEY_BYTES, MAX_VALUE_BYTES, problemOfText } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { KeyRecord } from '@coppice/vkv/internal'
import * as z from 'zod'
import { jsonText } from '../base/output.ts'
import { parseJsonText } from '../base/text-file.ts'
import { jsonField, shownName, textOf } from './show.ts'

export function lineOf({ key, value, ttlMs, session, mergeable }: KeyRecord): string {
  return `${jsonText({ ...jsonField('key', key), ...jsonField('value', value), ttlMs, session, ...mergeable })}\n`
}

/** A record of a file. `loss` names a part of it that the store cannot hold. */
export interface ImportedRecord extends KeyRecord {
  readonly loss?: string | undefined
}

// A lone surrogate has no UTF-8 form, so another string would be stored.
const text = z
  .string()
  .refine((each) => problemOfText(each) === undefined, 'has a lone surrogate')
  .transform((each) => Buffer.from(each))
// Zod's pattern for base64 overflows the stack on large values.
const base64 = z.string().transform((each, context) => {
  const bytes = Buffer.from(each, 'base64')
  if (bytes.toString('base64') !== each) context.addIssue({ code: 'custom', message: 'is not base64' })
  return bytes
})
const lineSchema = z
  .strictObject({
    key: text.optional(),
    keyBase64: base64.optional(),
    value: text.optional(),
    valueBase64: base64.optional(),
    ttlMs: z.number().positive().max(Number.MAX_SAFE_INTEGER).optional(),
    session: z.int().min(1).optional(),
    type: z.string().min(1).optional(),
    typeVersion: z.uint32().optional(),
    // `recover --export` lists it. An import writes a new version.
    version: z.int().optional(),
  })
  .refine((line) => (line.key === undefined) !== (line.keyBase64 === undefined), 'needs either "key" or "keyBase64"')
  .refine(
    (line) => (line.value === undefined) !== (line.valueBase64 === undefined),
    'needs either "value" or "valueBase64"',
  )
  .refine(
    (line) => (line.type === undefined ? line.typeVersion : (line.ttlMs ?? line.session)) === undefined,
    'can have "typeVersion" only with "type", and "ttlMs" or "session" only without it',
  )
  .transform(({ key, keyBase64, value, valueBase64, ttlMs, session, type, typeVersion = 1 }): ImportedRecord => {
    const mergeable = type === undefined ? undefined : { type, typeVersion }
    return { key: key ?? keyBase64!, value: value ?? valueBase64!, ttlMs, session, mergeable }
  })
const consulSchema = z
  .strictObject({
    key: text,
    flags: z.number('must be a number, as "consul kv export" writes it'),
    value: base64.nullable(),
    namespace: z.string().optional(),
    partition: z.string().optional(),
  })
  .transform(({ key, flags, value }): ImportedRecord => {
    const loss = flags === 0 ? undefined : "consul's flags; the value is stored"
    return { key, value: value ?? Buffer.alloc(0), loss }
  })

/** Yields the records of a file's lines. Throws a usage error that names the line of the first problem. */
export async function* recordsIn(lines: AsyncIterable<string>, name: string): AsyncGenerator<ImportedRecord> {
  let array: string[] | undefined
  let [number, isFirst] = [0, true]
  for await (const line of lines) {
    number++
    if (isFirst && line.trimStart().startsWith('[')) array = Array.from({ length: number - 1 }, () => '')
    if (array !== undefined) array.push(line)
    if (line.trim() === '') continue
    isFirst = false
    if (array === undefined) yield recordOf(lineSchema, parseJsonText(line, name, number), `${name}, line ${number}`)
  }
  if (array === undefined) return
  for (const [i, entry] of (parseJsonText(array.join('\n'), name) as unknown[]).entries())
    yield recordOf(consulSchema, entry, `${name}, entry ${i + 1}`)
}

function recordOf(schema: z.ZodType<ImportedRecord>, json: unknown, place: string): ImportedRecord {
  const { data: record, error } = schema.safeParse(json)
  const problem =
    record === undefined
      ? error.issues.map(({ path, message }) => (path.length === 0 ? message : `"${path.join('.')}" ${message}`))[0]
      : problemOf(record)
  if (problem !== undefined) throw new ExitError(EXIT.usage, `${place}: ${problem}`)
  return record!
}

function problemOf({ key, value, mergeable }: KeyRecord): string | undefined {
  if (key.length === 0 || key.length > MAX_KEY_BYTES) return `a key has 1 to ${MAX_KEY_BYTES} bytes, not ${key.length}`
  if (value.length > MAX_VALUE_BYTES) return `the value of ${shownName(key)} has more than ${MAX_VALUE_BYTES} bytes`
  return mergeable !== undefined && textOf(value) === undefined ? 'a mergeable value must be JSON text' : undefined
}
