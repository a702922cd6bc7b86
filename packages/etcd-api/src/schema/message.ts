// Protobuf messages, described by a table of their fields. Unknown fields are skipped, as in etcd.
import { MAX_ETCD_TXN_DEPTH } from '@coppice/protocol'
import protobuf, { type Reader, type Writer } from 'protobufjs/minimal.js'
import { invalidArgument } from '../errors.ts'
import { fail, FieldError, LENGTH_DELIMITED, VARINT, type FieldType } from './fields.ts'
import { lengthOf, PagedList, type Part } from './paged-list.ts'

/** The deepest nesting of messages. Each level of a nested transaction takes two levels of messages. */
const MAX_DEPTH = 2 * MAX_ETCD_TXN_DEPTH
/**
 * The maximum number of messages in one request. The limit is needed because an empty message takes two bytes on the
 * wire but far more in memory.
 */
const MAX_MESSAGES_PER_REQUEST = 65_536
/** The maximum number of values in a binary request, including unknown and repeated ones. It bounds the time to decode. */
const MAX_VALUES_PER_REQUEST = 131_072

const START_GROUP = 3

/** A field that holds any number of values. */
export interface Repeated<In, Out> {
  readonly each: FieldType<In, Out>
}

type AnyType = FieldType<unknown, never>

/** The field number, the type, and the JSON name if it is not the property name in snake case. */
type FieldSpec = readonly [number, AnyType | Repeated<unknown, never>, string?]
type Fields = Readonly<Record<string, FieldSpec>>

type InOf<T> =
  T extends Repeated<infer In, never> ? NonNullable<In>[] : T extends FieldType<infer In, never> ? In : never
type OutOf<T> =
  T extends Repeated<unknown, infer Out>
    ? readonly Out[] | PagedList<Out>
    : T extends FieldType<unknown, infer Out>
      ? Out
      : never

export interface Message<In, Out> extends FieldType<In | undefined, Out> {
  /** Appends the fields of `value`, without a length prefix. */
  writeFields(w: Writer, value: Out): void
  split(value: Out): Part[]
  /**
   * Decodes a binary message. Throws INVALID_ARGUMENT if `data` is malformed. Byte fields of the result are views of
   * `data`, not copies.
   */
  decode(data: Uint8Array): In
  /** Converts parsed JSON into a message. Throws INVALID_ARGUMENT if the JSON does not match the message type. */
  parseJson(json: unknown): In
}

/** The type of a decoded message, in which every scalar field is present. */
export type Decoded<M> = M extends Message<infer In, never> ? In : never
/** The type of a message to encode, in which every field is optional. */
export type Encodable<M> = M extends Message<unknown, infer Out> ? Out : never

interface Field {
  readonly number: number
  readonly name: string
  readonly jsonName: string
  readonly type: FieldType<unknown>
  readonly isRepeated: boolean
}

type Values = Record<string, unknown>

/** The number of further nested messages that the current request may contain. It is counted down during decoding. */
let remainingMessages = Infinity
let remainingValues = Infinity

export function repeated<In, Out>(each: FieldType<In, Out>): Repeated<In, Out> {
  return { each }
}

/** Refers to a message that is defined later, for recursive messages. */
export function lazy<In, Out>(get: () => FieldType<In | undefined, Out>): FieldType<In | undefined, Out> {
  return {
    wireType: LENGTH_DELIMITED,
    zero: undefined,
    write: (w, value) => get().write(w, value),
    read: (r, depth) => get().read(r, depth),
    split: (value) => get().split!(value),
    toJson: (value) => get().toJson(value),
    fromJson: (json, depth) => get().fromJson(json, depth),
  }
}

export function message<const F extends Fields>(
  specs: F,
): Message<{ -readonly [K in keyof F]: InOf<F[K][1]> }, { readonly [K in keyof F]?: OutOf<F[K][1]> | undefined }> {
  const fields = Object.entries(specs).map(([name, [number, type, jsonName]]): Field => {
    const isRepeated = 'each' in type
    const snakeCase = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
    return { number, name, jsonName: jsonName ?? snakeCase, type: (isRepeated ? type.each : type) as never, isRepeated }
  })
  return new MessageType(fields) as never
}

class MessageType implements Message<Values, Values> {
  readonly wireType = LENGTH_DELIMITED
  readonly zero = undefined
  readonly #fields: readonly Field[]
  readonly #lists: readonly Field[]
  readonly #byNumber: ReadonlyMap<number, Field>
  readonly #defaults: Values

  constructor(fields: readonly Field[]) {
    this.#fields = fields
    this.#lists = fields.filter((field) => field.isRepeated)
    this.#byNumber = new Map(fields.map((field) => [field.number, field]))
    this.#defaults = Object.fromEntries(fields.map(({ name, type }) => [name, type.zero]))
  }

  write(w: Writer, values: Values): void {
    this.writeFields(w.fork(), values)
    w.ldelim()
  }

  writeFields(w: Writer, values: Values): void {
    for (const { number, name, type, isRepeated } of this.#fields) {
      const value = values[name]
      if (isAbsent(value, type)) continue
      const tag = (number << 3) | type.wireType
      if (!isRepeated) type.write(w.uint32(tag), value)
      else for (const each of value as unknown[]) type.write(w.uint32(tag), each)
    }
  }

  split(values: Values): Part[] {
    const parts: Part[] = []
    for (const { number, name, type, isRepeated } of this.#fields) {
      const value = values[name]
      if (isAbsent(value, type)) continue
      const tag = (number << 3) | type.wireType
      const encode = (list: readonly unknown[]): Uint8Array => {
        const w = protobuf.Writer.create()
        for (const each of list) type.write(w.uint32(tag), each)
        return w.finish()
      }
      const list = isRepeated ? (value as readonly unknown[]) : [value]
      if (value instanceof PagedList) parts.push({ length: value.encodedBytes, read: () => value.withTag(tag) })
      else if (type.split === undefined || !list.some(hasPagedList)) parts.push(encode(list))
      else
        for (const each of list) {
          const inner = type.split(each)
          parts.push(protobuf.Writer.create().uint32(tag).uint32(lengthOf(inner)).finish(), ...inner)
        }
    }
    return parts
  }

  read(r: Reader, depth: number): Values {
    const length = r.uint32()
    return this.#readFields(r, r.pos + length, depth)
  }

  decode(data: Uint8Array): Values {
    return decoding(() => this.#readFields(protobuf.Reader.create(data), data.length, 0))
  }

  toJson(values: Values): unknown {
    const json: Values = {}
    for (const { name, jsonName, type, isRepeated } of this.#fields) {
      const value = values[name]
      if (isAbsent(value, type)) continue
      const convert = (each: unknown): unknown => type.toJson(each)
      json[jsonName] = isRepeated ? (value as unknown[] | PagedList<unknown>).map(convert) : convert(value)
    }
    return json
  }

  fromJson(json: unknown, depth: number): Values {
    if (typeof json !== 'object' || json === null || Array.isArray(json)) return fail('must be an object')
    const values = this.#empty(depth)
    for (const { name, jsonName, type, isRepeated } of this.#fields) {
      // Protobuf's JSON mapping accepts a field name in snake case or in camel case, and treats null as absent.
      const value = (json as Values)[jsonName] ?? (json as Values)[name] ?? undefined
      if (value === undefined) continue
      values[name] = within(jsonName, () => {
        if (!isRepeated) return type.fromJson(value, depth + 1)
        if (!Array.isArray(value)) return fail('must be an array')
        return value.map((each, i) => within(i, () => type.fromJson(each, depth + 1)))
      })
    }
    return values
  }

  parseJson(json: unknown): Values {
    return decoding(() => this.fromJson(json ?? {}, 0))
  }

  #empty(depth: number): Values {
    if (depth > MAX_DEPTH) fail('is nested too deeply')
    if (--remainingMessages < 0) fail(`the request has more than ${MAX_MESSAGES_PER_REQUEST} parts`)
    const values = { ...this.#defaults }
    for (const { name } of this.#lists) values[name] = []
    return values
  }

  #readFields(r: Reader, end: number, depth: number): Values {
    const values = this.#empty(depth)
    while (r.pos < end) {
      countValue()
      const tag = r.uint32()
      const wireType = tag & 7
      const field = this.#byNumber.get(tag >>> 3)
      if (field === undefined) {
        // Groups are obsolete, and skipping one would take time that is not counted.
        if (wireType === START_GROUP) fail('groups are not supported')
        r.skipType(wireType)
        continue
      }
      const { name, type, isRepeated } = field
      if (isRepeated && type.wireType === VARINT && wireType === LENGTH_DELIMITED) {
        const packedEnd = r.uint32() + r.pos
        for (; r.pos < packedEnd; countValue()) (values[name] as unknown[]).push(readValue(field, r, depth))
      } else if (wireType !== type.wireType) fail(`${field.jsonName} has wire type ${wireType}`)
      else if (isRepeated) (values[name] as unknown[]).push(readValue(field, r, depth))
      else values[name] = readValue(field, r, depth)
    }
    return r.pos === end ? values : fail('a field extends beyond its message')
  }
}

/**
 * Decodes a response of etcd for the importer. The limit on the number of nested messages does not apply, because a
 * valid response can be larger than any request.
 */
export function decodeResponse<In>(type: Message<In, never>, data: Uint8Array): In {
  return type.read(protobuf.Reader.create(protobuf.Writer.create().bytes(data).finish()), 0)!
}

/** Whether a message, or its JSON form, contains a paged list. */
export function hasPagedList(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return false
  return value instanceof PagedList || Object.values(value).some(hasPagedList)
}

function readValue({ type, jsonName }: Field, r: Reader, depth: number): unknown {
  try {
    return type.read(r, depth + 1)
  } catch (error) {
    if (error instanceof FieldError) error.path.unshift(jsonName)
    throw error
  }
}

function countValue(): void {
  if (--remainingValues < 0) fail(`the request has more than ${MAX_VALUES_PER_REQUEST} values`)
}

function isAbsent(value: unknown, { zero }: FieldType<unknown>): boolean {
  return value === undefined || value === zero || (typeof value === 'object' && (value as unknown[]).length === 0)
}

function within<T>(step: string | number, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    if (error instanceof FieldError) error.path.unshift(step)
    throw error
  }
}

function decoding(decode: () => Values): Values {
  remainingMessages = MAX_MESSAGES_PER_REQUEST
  remainingValues = MAX_VALUES_PER_REQUEST
  try {
    return decode()
  } catch (error) {
    const { message: reason } = error as Error
    if (!(error instanceof FieldError)) throw invalidArgument(`the request is not a valid protobuf message: ${reason}`)
    throw invalidArgument(error.path.length === 0 ? reason : `${error.path.slice(-16).join('.')}: ${reason}`)
  } finally {
    remainingMessages = remainingValues = Infinity
  }
}
