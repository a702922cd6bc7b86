// The values of a typed view: every given field reads back equal, or the write fails. The defaults of omitted
// fields are computed once, and stored. The codec verifies both by decoding what it would store, and infers nothing.
import { readJson } from '@coppice/mergeable/internal/helpers'
import type { TextPort } from '@coppice/protocol'
import { sameBytes } from '@coppice/protocol'
import { jsonTextOf } from '../../core/native/json/json-text.ts'
import type { Codec, Comparing, Editing } from './codecs.ts'
import { checkUndefined, noteDefaults } from './filled-defaults.ts'
import { ValueProblem } from './invalid-value.ts'
import { jsonText } from './json-codec.ts'
import { editedJson } from './json-edit.ts'
import { Origins } from './origins.ts'
import { differenceOf, differencesOf } from './same-value.ts'
import { inputOf, parseData, parserOf, type Schema, type StandardSchema } from './schema.ts'
import { partAt, withAddedFields } from './value-paths.ts'
import { acceptsEverySum, shortcutsOf, type Shortcuts } from './zod-shortcuts.ts'

const CHANGED =
  'it would not read back as it was given; normalize the value first, for example by parsing it, and convert types and units with z.codec'
const UNSTORABLE =
  'the value that the schema supplies would not read back once it is stored; declare the field, and convert it with z.codec instead of a transform'
const OVERRIDDEN =
  'it would not read back beside the stored content that the update keeps; replace the value with put and ifVersion'

export function exactCodec<T>(schema: Schema<T> | StandardSchema<T>, text: TextPort): Codec<T> & Comparing {
  const parse = parserOf(schema)
  // A recursive schema may be incomplete until its first use.
  let shortcuts: Shortcuts | undefined
  const inputFor = (value: unknown): ReturnType<typeof inputOf> =>
    (shortcuts ??= shortcutsOf(schema)).mayConvert ? inputOf(schema, value) : { input: value, encoding: 'complete' }
  const read = (json: string): T => {
    const { revive } = (shortcuts ??= shortcutsOf(schema))
    const data = readJson(json)
    return parseData(parse, revive === undefined ? data : revive(data))
  }
  const decode = (bytes: Uint8Array): T => read(jsonTextOf(bytes, text))

  const encode = (value: T): Uint8Array => {
    const { input, encoding } = inputFor(value)
    const json = jsonOf(input)
    const first = read(json)
    const differences = differencesOf(value, first)
    if (differences.length === 0) return text.encode(json)
    // zod may skip a codec around an omitted field, so only the completed value shows what has changed.
    const isCodecSkipped = encoding === 'incomplete' && differenceOf(value, first, { added: true }) !== undefined
    const whole = isCodecSkipped ? withAddedFields(value, first) : first
    checkGivenFields(value, whole)
    const completed = jsonOf(inputFor(whole).input)
    let second: T
    try {
      second = read(completed)
    } catch (error) {
      if (!(error instanceof ValueProblem)) throw error
      throw new ValueProblem(UNSTORABLE, error.path.length > 0 ? error.path : differences[0]!, error.cause)
    }
    checkGivenFields(value, second)
    const unstable = differenceOf(whole, second)
    if (unstable !== undefined) throw new ValueProblem(UNSTORABLE, unstable, undefined)
    return noteDefaults(text.encode(completed), {
      paths: differencesOf(value, whole),
      unfilled: text.encode(json),
      record: second,
    })
  }

  const edit: NonNullable<Comparing['edit']> = (stored, present) => {
    const before = jsonOf(inputFor(present).input)
    const json = jsonTextOf(stored, text)
    const print = shortcuts!.mayConvert ? jsonOf : undefined
    const data = json === before ? undefined : readJson(json)
    const origins = data === undefined ? undefined : new Origins(data, readJson(before), present, print)
    const bytesOf: Editing['bytesOf'] = (encoded, value) => {
      checkUndefined(encoded, (path) => partAt(data, path) !== undefined && partAt(origins?.before, path) === undefined)
      const edited = editedJson(stored, before, encoded, text, origins)
      const affected = sameBytes(edited, encoded) ? undefined : differenceOf(value, decode(edited))
      if (affected !== undefined) throw new ValueProblem(OVERRIDDEN, affected, undefined)
      return edited
    }
    return origins === undefined ? { bytesOf } : { run: (f) => origins.run(f), bytesOf }
  }

  return {
    encode,
    decode,
    edit,
    acceptsEverySum: (by) => acceptsEverySum(schema, by),
    checkSum(sum) {
      if (!sameBytes(encode(decode(sum)), sum)) throw new ValueProblem(CHANGED, [], undefined)
    },
    means: (stored, given) => !differenceOf(decode(stored), decode(given)),
    encodesBytes: (value) => inputFor(value).input !== value,
  }
}

/** Throws unless `read` has every field of `given`, with an equal value. An undefined field counts as an omitted one. */
function checkGivenFields(given: unknown, read: unknown): void {
  const changed = differenceOf(given, read, { added: true })
  if (changed !== undefined) throw new ValueProblem(CHANGED, changed, undefined)
}

/** JSON refuses a bigint without naming its field. As a string, it either reads back or fails at its path. */
function jsonOf(input: unknown): string {
  try {
    return jsonText(input)
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    return JSON.stringify(input, (_name, part: unknown) => (typeof part === 'bigint' ? String(part) : part))
  }
}
