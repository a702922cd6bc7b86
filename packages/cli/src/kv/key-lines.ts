// Reads the lossless form of `kv export`: one line of JSON for each key, between a first and a last line that show the
// file to be whole. A file without those two, as people and 0.11.0 write it, is taken as it is. So is the array that
// `consul kv export` prints.
import { constants } from 'node:buffer'
import { MergeError, parseType, type MergeType } from '@coppice/mergeable'
import { readJson } from '@coppice/mergeable/internal/helpers'
import { MAX_KEY_BYTES, MAX_TTL_MS, MAX_VALUE_BYTES, problemOfText } from '@coppice/protocol'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import { MAX_RULE_BYTES, MAX_TYPE_BYTES, type KeyRecord } from '@coppice/vkv/internal'
import * as z from 'zod'
import { onOneLine } from '../base/output.ts'
import { jsonProblem, linesOf, parseJsonText } from '../base/text-file.ts'
import { shownName, textOf } from './show.ts'

/** JSON takes up to six characters for a byte. The last term leaves room for the other fields. */
const MAX_LINE_CHARS = 6 * (MAX_KEY_BYTES + MAX_VALUE_BYTES) + 64 * 1024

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
const nameUpTo = (maxBytes: number) =>
  text.refine(({ length }) => length >= 1 && length <= maxBytes, `must have 1 to ${maxBytes} bytes`).transform(String)
const markSchema = z.discriminatedUnion('coppiceExport', [
  z.strictObject({ coppiceExport: z.literal('begin') }),
  z.strictObject({ coppiceExport: z.literal('end'), keys: z.int().min(0) }),
])
const lineSchema = z
  .strictObject({
    key: text.optional(),
    keyBase64: base64.optional(),
    value: text.optional(),
    valueBase64: base64.optional(),
    // The store adds a millisecond to a ttl.
    ttlMs: z
      .number()
      .positive()
      .max(MAX_TTL_MS + 1, 'is above ten years')
      .optional(),
    expiresAt: z.iso
      .datetime({ offset: true, error: 'must be a time such as 2030-01-31T12:00:00Z' })
      .transform(Date.parse)
      .optional(),
    session: z.int().min(1).optional(),
    type: nameUpTo(MAX_TYPE_BYTES).optional(),
    accept: nameUpTo(MAX_RULE_BYTES).optional(),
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
    (line) =>
      (line.type === undefined ? (line.typeVersion ?? line.accept) : (line.ttlMs ?? line.session)) === undefined,
    'can have "typeVersion" and "accept" only with "type", and "ttlMs" or "session" only without it',
  )
  .refine((line) => line.expiresAt === undefined || line.ttlMs !== undefined, 'can have "expiresAt" only with "ttlMs"')
  .transform((line): ImportedRecord => {
    const { key, keyBase64, value, valueBase64, ttlMs, expiresAt, session, type, typeVersion = 1, accept } = line
    const mergeable = type === undefined ? undefined : { type, typeVersion, accept }
    return { key: key ?? keyBase64!, value: value ?? valueBase64!, ttlMs, expiresAt, session, mergeable }
  })
/** The faster form of `lineSchema`. It is built at the first import. */
let compiledLine: typeof lineSchema | undefined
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

/**
 * Yields the records of a file. Throws a usage error that names the line of the first problem. `onEnd` is called at the
 * last line of an export.
 */
export async function* recordsIn(
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  name: string,
  onEnd?: () => void,
): AsyncGenerator<ImportedRecord> {
  const frame = new Frame(name)
  compiledLine ??= z.compile(lineSchema)
  let array: string | undefined
  let [number, isFirst] = [0, true]
  for await (const lines of linesOf(parts, name, MAX_LINE_CHARS))
    for (const line of lines) {
      number++
      if (isFirst && line.trimStart().startsWith('[')) array = '\n'.repeat(number - 1)
      if (array !== undefined && array.length + line.length >= constants.MAX_STRING_LENGTH)
        throw new ExitError(EXIT.usage, `${name} is too long for one JSON array; export each prefix by itself`)
      if (array !== undefined) array += `${line}\n`
      if (line.trim() === '') continue
      isFirst = false
      if (array !== undefined) continue
      const [json, place] = [parseJsonText(line, name, number), `${name}, line ${number}`]
      if (json instanceof Object && 'coppiceExport' in json) {
        const mark = parsed(markSchema, json, place)
        if (mark.coppiceExport === 'begin') frame.begin()
        else {
          frame.end(mark.keys, place)
          onEnd?.()
        }
      } else {
        frame.keys++
        yield recordOf(compiledLine, json, place)
      }
    }
  frame.refuseOpen()
  if (array === undefined) return
  for (const [i, entry] of (parseJsonText(array.trimEnd(), name) as unknown[]).entries())
    yield recordOf(consulSchema, entry, `${name}, entry ${i + 1}`)
}

/** Matches the first and the last lines of the exports in a file, which may hold several. */
class Frame {
  /** The keys since the latest such line. */
  keys = 0
  readonly #name: string
  #isOpen = false

  constructor(name: string) {
    this.#name = name
  }

  begin(): void {
    this.refuseOpen()
    this.#isOpen = true
    this.keys = 0
  }

  end(keys: number, place: string): void {
    if (keys !== this.keys)
      throw new ExitError(
        EXIT.usage,
        `${place}: the export wrote ${keys} keys, but ${this.keys} come before this line. If you have edited the file, remove its lines with "coppiceExport"`,
      )
    this.#isOpen = false
    this.keys = 0
  }

  refuseOpen(): void {
    if (!this.#isOpen) return
    throw new ExitError(
      EXIT.usage,
      `${this.#name} is incomplete: the export was cut off after ${this.keys} keys, before its last line. Export the keys again`,
    )
  }
}

function parsed<T>(schema: z.ZodType<T>, json: unknown, place: string): T {
  const { data, error } = schema.safeParse(json)
  if (error === undefined) return data
  const { path, message } = error.issues[0]!
  throw new ExitError(EXIT.usage, `${place}: ${path.length === 0 ? message : `"${path.join('.')}" ${message}`}`)
}

function recordOf(schema: z.ZodType<ImportedRecord>, json: unknown, place: string): ImportedRecord {
  const record = parsed(schema, json, place)
  const problem = problemOf(record)
  if (problem !== undefined) throw new ExitError(EXIT.usage, `${place}: ${problem}`)
  return record
}

function problemOf({ key, value, mergeable }: KeyRecord): string | undefined {
  if (key.length === 0 || key.length > MAX_KEY_BYTES) return `a key has 1 to ${MAX_KEY_BYTES} bytes, not ${key.length}`
  if (value.length > MAX_VALUE_BYTES) return `the value of ${shownName(key)} has more than ${MAX_VALUE_BYTES} bytes`
  return mergeable && problemOfMergeable(mergeable.type, textOf(value))
}

function problemOfMergeable(typeName: string, value: string | undefined): string | undefined {
  if (value === undefined) return 'a mergeable value must be JSON text'
  let type: MergeType | undefined
  try {
    type = parseType(typeName)
  } catch (error) {
    // Only the servers know a custom type.
    if (!(error instanceof MergeError)) throw error
  }
  try {
    const json = readJson(value)
    type?.fromJson(json)
    return undefined
  } catch (error) {
    return `the value is not of the type ${onOneLine(typeName)}: ${jsonProblem(value) ?? onOneLine(messageOf(error))}`
  }
}
