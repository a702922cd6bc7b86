// The types that states, inputs and results consist of, and the errors for values outside these types.
import { problemOfText, recognizeAllCopies } from '@coppice/protocol'
import { formerly, LEGACY } from '../replay/legacy-messages.ts'

/** A value that can be a Map key or a Set element. Atoms are compared by value. */
export type Atom = null | boolean | number | bigint | string

/** A value that a machine can store and send: atoms, dates, bytes, and plain objects, arrays, Maps and Sets of them. */
export type Data =
  | Atom
  | undefined
  | Date
  | Uint8Array
  | readonly Data[]
  | { readonly [name: string]: Data }
  | ReadonlyMap<Atom, Data>
  | ReadonlySet<Atom>

/**
 * The deepest nesting of an input or a result. Exceeding a fixed limit fails in the same way on every replica, whereas
 * a stack overflow does not.
 */
export const MAX_DEPTH = 200
/** Extra nesting allowed in internal messages, which wrap the application's data. */
export const ENVELOPE_DEPTH = 20
/** The deepest nesting of a value that is copied. The reply to a call is copied together with the call's input. */
export const MAX_COPY_DEPTH = MAX_DEPTH + ENVELOPE_DEPTH / 2
/**
 * The maximum size of one string or byte array in the state. The value must fit into one chunk of a snapshot transfer,
 * together with other data.
 */
export const MAX_LEAF_BYTES = 30 * 1024 * 1024
export const NO_PROPERTIES = 'a named property cannot be stored on a Map, a Set, an array or a date'

/** A command, a query or an upgrade step used the state or its context in an unsupported way. */
export class StateError extends Error {
  static {
    recognizeAllCopies(this, 'StateError')
  }

  override readonly name = 'StateError'
}

/** A value cannot be stored or sent. The message starts with the path to the value. */
export class NoDataError extends Error {
  static {
    recognizeAllCopies(this, 'NoDataError')
  }

  override readonly name = 'NoDataError'
  constructor(path: string, reason: string) {
    super(path === '' ? reason : `${path}: ${reason}`)
  }
}

export const stateError = (code: string, message: string): StateError =>
  Object.assign(new StateError(message), { code })

/** Creates a NoDataError. `legacyReason` replaces `reason` in the replies to entries before log format 5. */
export const noDataError = (path: string, reason: string, legacyReason: string): NoDataError =>
  formerly(new NoDataError(path, reason), path === '' ? legacyReason : `${path}: ${legacyReason}`)

export const circular = (path: string): NoDataError => noDataError(path, 'the value contains itself', LEGACY.circular)

export const tooDeep = (path: string): NoDataError =>
  noDataError(path.slice(0, 100), 'the value is nested too deeply, or contains itself', LEGACY.tooDeep)

/** The error for a function, a symbol or a class instance at `path`. */
export function notData(path: string, value: unknown): NoDataError {
  const kind = describe(value)
  const advice = kind === PROMISE ? ': commands are synchronous, so use context.emit() for asynchronous work' : ''
  return noDataError(
    path,
    `${kind} is not plain data${advice}`,
    kind === PROMISE ? LEGACY.promise : LEGACY.notData(kind),
  )
}

export const notAtom = (path: string, value: unknown): NoDataError =>
  noDataError(
    path,
    `${describe(value)} cannot be a Map key or a Set element: use a string or a number`,
    LEGACY.notAtom(describe(value)),
  )

export const isWellFormed = (text: string): boolean => problemOfText(text) === undefined

/** The error for a string with a lone surrogate, which UTF-8 cannot represent. */
export const illFormed = (path: string, text: string): NoDataError =>
  noDataError(path, `the string cannot be stored: ${problemOfText(text)}`, LEGACY.illFormed(text))

export function isAtom(value: unknown): value is Atom {
  switch (typeof value) {
    case 'string':
    case 'number':
    case 'boolean':
    case 'bigint':
      return true
    default:
      return value === null
  }
}

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

export function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** Creates or sets an own property, even one named `__proto__`. */
export function putOwn(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name === '__proto__')
    Object.defineProperty(object, name, { value, enumerable: true, configurable: true, writable: true })
  else object[name] = value
}

/** Appends keys to a path in JavaScript notation, such as `orders[3].price`. */
export const pathOf = (root: string, keys: readonly unknown[]): string => keys.reduce<string>(childPath, root)

function childPath(path: string, key: unknown): string {
  if (typeof key === 'number') return `${path}[${key}]`
  const name = String(key).slice(0, 100)
  if (/^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name)) return path === '' ? name : `${path}.${name}`
  return `${path}[${JSON.stringify(name)}]`
}

const PROMISE = 'a promise'

/** Names the kind of a value for an error message. */
export function describe(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (typeof value === 'function') return `a function${value.name === '' ? '' : ` (${value.name})`}`
  if (typeof value !== 'object') return `a ${typeof value}`
  if (typeof (value as { then?: unknown }).then === 'function') return PROMISE
  return `an instance of ${(value.constructor as { name?: string } | undefined)?.name ?? 'an unknown class'}`
}
