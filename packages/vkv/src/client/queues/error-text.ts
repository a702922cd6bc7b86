// Describes whatever a handler has thrown, for the store and the log. The reasons come first, so that a cut loses only frames.
import { CoppiceError } from '@coppice/protocol'
import { MAX_JOB_ERROR_BYTES } from '../../core/wire/queues/job-names.ts'
import { kindOf } from '../values/codecs.ts'

const MAX_ERRORS = 5
const MAX_FRAMES = 4
const FRAME_START = '\n    at '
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

/** An error of this package names its call, and its frames would show only the package's own code. */
function framesOf(error: unknown): string[] {
  if (read(() => error instanceof CoppiceError) === true) return []
  const stack = textOf(error, 'stack')
  const start = stack.indexOf(FRAME_START)
  const frames = start < 0 ? [] : stack.slice(start + 1).split('\n', MAX_FRAMES)
  const workerAt = frames.findIndex((frame) => frame.includes(WORKER_FRAME))
  return workerAt < 0 ? frames : frames.slice(0, workerAt)
}

/** Cuts the text to about `maxBytes` of UTF-8. */
function cut(text: string, maxBytes: number): string {
  for (let [bytes, end] = [0, 0]; end < text.length; end++) {
    bytes += text.charCodeAt(end) < 0x80 ? 1 : 3
    if (bytes > maxBytes) return `${text.slice(0, end)}…`
  }
  return text
}
