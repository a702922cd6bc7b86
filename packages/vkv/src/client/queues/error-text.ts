// Describes whatever a handler has thrown, for the store and the log. The reasons come first, so that a cut loses only frames.
import { MAX_JOB_ERROR_BYTES } from '../../core/wire/queues/job-names.ts'
import { kindOf } from '../values/codecs.ts'

const MAX_ERRORS = 5
const MAX_FRAMES = 4
/** A stack begins with the message, which can have any size. */
const MAX_STACK_CHARS = 16_384
const FRAME = /^ {4}at .*$/gm
/** The frames from the method that calls the handler on are the same in every error. */
const WORKER_FRAME = '#callHandler '

/** Returns the name, code and message of the error and of its causes, and its first frames. It never throws. */
export function errorText(thrown: unknown): string {
  const errors = [thrown]
  for (let i = 0; i < errors.length; i++)
    for (const cause of causesOf(errors[i]))
      if (errors.length < MAX_ERRORS && !errors.includes(cause)) errors.push(cause)
  // A long message must leave room for the causes.
  const maxChars = Math.floor((MAX_JOB_ERROR_BYTES * 0.75) / errors.length)
  const lines = errors.map((error, i) => (i === 0 ? '' : 'caused by ') + cut(headOf(error), maxChars))
  return [...lines, ...framesOf(thrown)].join('\n').toWellFormed()
}

/** A getter or a proxy may throw. The description then does without that field. */
function read<T>(get: () => T): T | undefined {
  try {
    return get()
  } catch {
    return undefined
  }
}

function fieldOf(error: unknown, name: string): unknown {
  return read(() => (error as Record<string, unknown> | null | undefined)?.[name])
}

function textOf(error: unknown, name: string): string {
  const value = fieldOf(error, name)
  return typeof value === 'string' || typeof value === 'number' ? String(value) : ''
}

/** Covers `cause`, an AggregateError and a SuppressedError. */
function causesOf(error: unknown): unknown[] {
  const errors = fieldOf(error, 'errors')
  const some = read(() =>
    Array.isArray(errors) ? Array.from({ length: MAX_ERRORS }, (_, i): unknown => errors[i]) : [],
  )
  const causes = ['cause', 'suppressed', 'error'].map((name) => fieldOf(error, name))
  return [...causes, ...(some ?? [])].filter((cause) => cause !== undefined && cause !== null)
}

function headOf(error: unknown): string {
  if (Object(error) !== error) return String(error) || 'an empty string was thrown'
  const [name, code, message] = [textOf(error, 'name'), textOf(error, 'code'), textOf(error, 'message')]
  const kind = [name, code && `[${code}]`].filter(Boolean).join(' ')
  const head = [kind, message].filter(Boolean).join(': ')
  return head || `${read(() => kindOf(error)) ?? 'an object'} without a message was thrown`
}

function framesOf(error: unknown): string[] {
  const frames = textOf(error, 'stack').slice(-MAX_STACK_CHARS).match(FRAME)?.slice(0, MAX_FRAMES) ?? []
  const workerAt = frames.findIndex((frame) => frame.includes(WORKER_FRAME))
  return workerAt < 0 ? frames : frames.slice(0, workerAt)
}

/** Cuts the text to about `maxBytes` of UTF-8. */
function cut(text: string, maxBytes: number): string {
  let [bytes, end] = [0, 0]
  for (const char of text) {
    bytes += char < '\u0080' ? 1 : char.length + 2
    if (bytes > maxBytes) return `${text.slice(0, end)}…`
    end += char.length
  }
  return text
}
