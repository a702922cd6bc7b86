// Logs one JSON line on stderr for each event from the fixed list of events. Only numbers, booleans, short strings and
// lists of these are logged, so users' keys and values cannot get into a log.
import { pino } from 'pino'
import type { EventName } from '@coppice/protocol'
import { writeError } from './output.ts'

/** The lowest severity that is logged. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'
/** The structured fields of a log line. */
export type LogFields = Readonly<Record<string, unknown>>

/** The log of a server. */
export interface Logger {
  /** Logs an event from the fixed list of events. */
  event(name: EventName, fields?: LogFields): void
  debug(text: string, fields?: LogFields): void
  warn(text: string, fields?: LogFields): void
  error(text: string, fields?: LogFields): void
}

/** The options of `createLogger`. */
export interface LoggerOptions {
  /** The id of the process, which is written into every log line. */
  readonly id: string
  readonly role: 'config' | 'replica' | 'client'
  readonly group?: string
  readonly level?: LogLevel
  /** The destination of the lines. Default: stderr, which queues up to 1 MiB while it is blocked and then drops lines. */
  readonly write?: (line: string) => void
}

// Events an operator should look at.
const WARNINGS: ReadonlySet<EventName> = new Set<EventName>([
  'linkRefused',
  'loopStalled',
  'memberSuspected',
  'attemptAbandoned',
  'tooFewServers',
  'transferRefused',
  'diskLow',
  'memoryLow',
  'noSpace',
  'dataLossSuspected',
  'statesDiffer',
  'valuesNotWritten',
  'valuesRepaired',
  'valueLost',
  'storeDamaged',
  'entryWaits',
  'historyLost',
  'historyDamaged',
  'historyForked',
  'copyRefused',
  'historyNotCopied',
  'timerFailed',
])

/** A logger that writes JSON lines. Bytes are replaced by their length, long strings are cut. */
export function createLogger(options: LoggerOptions): Logger {
  const { id, role, group, level = 'info', write = writeError } = options
  const base = { id, role, ...(group === undefined ? {} : { group }), pid: process.pid }
  const settings = {
    level,
    base,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  }
  const log = pino(settings, { write })
  const own = (fields?: LogFields): LogFields => withoutRepeatedKeys(plainFields(fields), base)
  return {
    event: (name, fields) => log[WARNINGS.has(name) ? 'warn' : 'info']({ event: name, ...own(fields) }),
    debug: (text, fields) => log.debug(own(fields), text),
    warn: (text, fields) => log.warn(own(fields), text),
    error: (text, fields) => log.error(own(fields), text),
  }
}

/** The keys that the logger writes itself, besides those that identify the process. */
const OWN_KEYS = new Set(['level', 'time', 'msg', 'event'])

/**
 * A line has each key once. A field that repeats the identity of the process is dropped. Any other field with a key of
 * the logger is about the subject of the line, so `id` becomes `subjectId`.
 */
function withoutRepeatedKeys(fields: LogFields, identity: LogFields): LogFields {
  const unique: Record<string, unknown> = {}
  for (const [key, value] of Object.entries(fields)) {
    if (!OWN_KEYS.has(key) && !Object.hasOwn(identity, key)) unique[key] = value
    else if (value !== identity[key]) unique[`subject${key[0]!.toUpperCase()}${key.slice(1)}`] = value
  }
  return unique
}

const MAX_STRING_LENGTH = 500
const MAX_LIST_LENGTH = 32

/** Makes fields safe to log: bytes are replaced by their length, and long strings are truncated. */
export function plainFields(fields: LogFields = {}): Record<string, unknown> {
  const plain: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(fields)) plain[name] = plainField(value)
  return plain
}

function plainField(value: unknown): unknown {
  switch (typeof value) {
    case 'number':
    case 'boolean':
    case 'undefined':
      return value
    case 'string':
      return value.length > MAX_STRING_LENGTH ? `${value.slice(0, MAX_STRING_LENGTH)}…` : value
    case 'object':
      if (value === null) return null
      if (value instanceof Error) return value.stack ?? value.message
      if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`
      if (Array.isArray(value)) return value.slice(0, MAX_LIST_LENGTH).map(plainField)
      return plainFields(value as LogFields)
    default:
      return typeof value
  }
}
