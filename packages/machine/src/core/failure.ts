// Converts a thrown value into the error that the caller receives. Nothing here throws, whatever was thrown.
import { MAX_STORED_REPLY_BYTES, Writer, type BytesPort } from '@coppice/protocol'
import { copyOf } from './data/copy.ts'
import { describe, isObject, putOwn, type Data } from './data/data.ts'
import { Encoder } from './data/encode.ts'
import { legacyMessageOf } from './replay/legacy-messages.ts'

/** An error as it is sent to the caller. */
export interface Failure {
  readonly name: string
  readonly message: string
  readonly code: Data
  /** The error's other own properties, except those that are not plain data. */
  readonly fields?: Readonly<Record<string, Data>> | undefined
}

const MAX_TEXT_LENGTH = 10_000
const MAX_FIELDS_BYTES = MAX_STORED_REPLY_BYTES / 4
const NOT_FIELDS: ReadonlySet<string> = new Set(['name', 'message', 'stack'])

export function failureOf(thrown: unknown, port: BytesPort): Failure {
  const fallback = attempt(() => (thrown instanceof Error ? '' : `${describe(thrown)} was thrown`))
  return {
    name: textOf(thrown, 'name') ?? 'Error',
    message: (typeof thrown === 'string' ? cleaned(thrown) : textOf(thrown, 'message')) ?? fallback ?? '',
    code: textOf(thrown, 'code'),
    fields: attempt(() => fieldsOf(thrown, port)),
  }
}

const HIDDEN_IN_LEGACY: ReadonlySet<string> = new Set(['TypeError', 'RangeError', 'ReferenceError', 'SyntaxError'])

/** The failure as log formats before 5 stored it. These sentences are replicated state and must not change. */
export function legacyFailureOf(thrown: unknown): Failure {
  const error = attempt(() => (thrown instanceof Error ? thrown : new Error(`${describe(thrown)} was thrown`)))
  const name = textOf(error, 'name') ?? 'Error'
  const hidden = `it has failed with a ${name}: the replicas' logs say more`
  return {
    name,
    message: HIDDEN_IN_LEGACY.has(name) ? hidden : (legacyMessageOf(error) ?? textOf(error, 'message') ?? ''),
    code: textOf(error, 'code'),
  }
}

/** Reads a string property of an error, which may have any length or be a getter that throws. */
export function textOf(error: unknown, name: 'name' | 'message' | 'code' | 'stack'): string | undefined {
  const text = isObject(error) ? attempt(() => (error as Record<string, unknown>)[name]) : undefined
  return typeof text === 'string' ? cleaned(text) : undefined
}

const cleaned = (text: string): string => text.slice(0, MAX_TEXT_LENGTH).replace(/\p{Surrogate}/gu, '\ufffd')

/**
 * Returns the extra properties of a thrown error. Omits properties that are not plain data, and properties that would
 * make the reply too large for the server to store for retries.
 */
function fieldsOf(thrown: unknown, port: BytesPort): Failure['fields'] {
  if (!isObject(thrown) || Array.isArray(thrown)) return undefined
  const fields: Record<string, Data> = {}
  let remaining = MAX_FIELDS_BYTES
  for (const name of new Set([...Object.keys(thrown), ...(Object.hasOwn(thrown, 'cause') ? ['cause'] : [])])) {
    attempt(() => {
      const value = (thrown as Record<string, unknown>)[name]
      if (NOT_FIELDS.has(name) || (name === 'code' && typeof value === 'string')) return
      const data = value instanceof Error ? { name: textOf(value, 'name'), message: textOf(value, 'message') } : value
      const out = new Writer()
      new Encoder(out, port, '', remaining).value([name, data], 2)
      remaining -= out.length
      putOwn(fields, name, copyOf(data))
    })
  }
  return Object.keys(fields).length === 0 ? undefined : fields
}

/**
 * Calls `read`, and returns undefined if it throws, as a user's getter may. The caller still reports the error that it
 * is inspecting.
 */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
