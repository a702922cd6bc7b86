// Parses recorded histories of key-value registers: JSON lines in real-time order, with one event per line. An
// invocation and its response form one operation. Positions are line numbers.
import { canonical, parseJson } from './json.ts'
import type { Json } from './json.ts'

/** The kinds of operation on a register. */
export type HistoryFunction = 'read' | 'write' | 'cas' | 'append'

/** One line of a history. */
export interface HistoryEvent {
  readonly process: number | string
  readonly type: 'invoke' | 'ok' | 'fail' | 'info'
  readonly f: HistoryFunction
  readonly key: Json
  readonly value?: Json
}

/** One operation: its request, and what is known about its outcome. */
export interface Operation {
  readonly process: number | string
  readonly f: HistoryFunction
  /** Canonical text of the key. */
  readonly key: string
  /**
   * The operation's value, which depends on `f`. For a write it is the written value, for an append the appended text,
   * and for a cas the pair [old, new]. For a successful read it is the returned value.
   */
  readonly value: Json
  /**
   * The outcome of the operation. `ok`: the operation took effect between its invocation and its response. `fail`: a
   * cas failed its comparison in that interval; any other failed operation did not happen. `open`: there was no
   * response, so the operation may take effect at any time after `invoked`, or never.
   */
  readonly outcome: 'ok' | 'fail' | 'open'
  /** Line of the invocation. */
  readonly invoked: number
  /** The line of the response, or Infinity if the operation is open. */
  readonly completed: number
}

/** A history that cannot be read; `line` counts from 1. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError'
  readonly line: number
  constructor(line: number, what: string) {
    super(`line ${line}: ${what}`)
    this.line = line
  }
}

const FUNCTIONS: readonly string[] = ['read', 'write', 'cas', 'append']
const TYPES: readonly string[] = ['invoke', 'ok', 'fail', 'info']

/** Parses JSON lines. Skips empty lines and the events of a process called "nemesis". Throws HistoryError. */
export function parseHistory(text: string): Operation[] {
  const pairing = new Pairing()
  let line = 0
  for (let at = 0; at < text.length; line++) {
    const end = text.indexOf('\n', at)
    const raw = text.slice(at, end < 0 ? text.length : end).trim()
    at = end < 0 ? text.length : end + 1
    if (raw === '') continue
    const event = parseLine(raw, line + 1)
    if (event !== undefined) pairing.add(event, line + 1)
  }
  return pairing.finish()
}

/**
 * The operations of events that were recorded in memory; positions count from 1. Throws
 * HistoryError.
 */
export function operationsOf(events: readonly HistoryEvent[]): Operation[] {
  const pairing = new Pairing()
  events.forEach((event, i) => pairing.add(event, i + 1))
  return pairing.finish()
}

function parseLine(raw: string, line: number): HistoryEvent | undefined {
  let json: Json
  try {
    json = parseJson(raw)
  } catch (error) {
    throw new HistoryError(line, `not JSON (${error instanceof Error ? error.message : String(error)})`)
  }
  if (json === null || typeof json !== 'object' || Array.isArray(json))
    throw new HistoryError(line, 'not a JSON object')
  const { process, type, f, key, value } = json as Record<string, Json>
  if (process === 'nemesis' || process === ':nemesis') return undefined
  if (typeof process !== 'number' && typeof process !== 'string')
    throw new HistoryError(line, `"process" must be a number or a string, not ${canonical(process)}`)
  if (typeof type !== 'string' || !TYPES.includes(type))
    throw new HistoryError(line, `"type" must be one of ${TYPES.join(', ')}, not ${canonical(type)}`)
  if (typeof f !== 'string' || !FUNCTIONS.includes(f))
    throw new HistoryError(line, `"f" must be one of ${FUNCTIONS.join(', ')}, not ${canonical(f)}`)
  return { process, type: type as HistoryEvent['type'], f: f as HistoryFunction, key, value }
}

/** Pairs each response with the invocation of the same process. */
class Pairing {
  readonly #operations: (Operation | undefined)[] = []
  readonly #openByProcess = new Map<number | string, { event: HistoryEvent; line: number; at: number; key: string }>()

  add(event: HistoryEvent, line: number): void {
    if (event.type === 'invoke') {
      checkArgument(event, line)
      // If a process invokes a new operation before the previous one has a response, the process has given up on the
      // previous operation. The outcome of that operation stays unknown.
      this.#close(event.process, 'open', Infinity, undefined)
      const at = this.#operations.push(undefined) - 1
      this.#openByProcess.set(event.process, { event, line, at, key: canonical(event.key) })
      return
    }
    const open = this.#openByProcess.get(event.process)
    // A repeated info event, or one for an operation invoked before the recording started, carries no information.
    if (open === undefined && event.type === 'info') return
    if (open === undefined)
      throw new HistoryError(line, `process ${event.process} answers "${event.type}" but has nothing invoked`)
    if (open.event.f !== event.f)
      throw new HistoryError(
        line,
        `process ${event.process} answers ${event.f} but invoked ${open.event.f} on line ${open.line}`,
      )
    if (event.key !== undefined && canonical(event.key) !== open.key)
      throw new HistoryError(
        line,
        `process ${event.process} answers for key ${canonical(event.key)} but invoked for ${open.key}`,
      )
    if (event.type === 'ok') checkAnswer(open.event, event, line)
    if (event.type === 'info') this.#close(event.process, 'open', Infinity, undefined)
    else this.#close(event.process, event.type, line, event.value)
  }

  finish(): Operation[] {
    for (const process of [...this.#openByProcess.keys()]) this.#close(process, 'open', Infinity, undefined)
    return this.#operations as Operation[]
  }

  #close(process: number | string, outcome: Operation['outcome'], completed: number, answer: Json): void {
    const open = this.#openByProcess.get(process)
    if (open === undefined) return
    this.#openByProcess.delete(process)
    const { f, value } = open.event
    this.#operations[open.at] = {
      process,
      f,
      key: open.key,
      value: (f === 'read' ? answer : value) ?? null,
      outcome,
      invoked: open.line,
      completed,
    }
  }
}

function checkArgument({ f, value }: HistoryEvent, line: number): void {
  if (f === 'cas' && (!Array.isArray(value) || value.length !== 2))
    throw new HistoryError(line, `"value" of a cas must be [old, new], not ${canonical(value)}`)
  if (f === 'append' && typeof value !== 'string' && value !== null && value !== undefined)
    throw new HistoryError(line, `"value" of an append must be a string, not ${canonical(value)}`)
  if (f === 'write' && value === undefined) throw new HistoryError(line, 'a write needs a "value"')
}

// The response to a write, cas or append may repeat its argument, but must not contradict it.
function checkAnswer(invoked: HistoryEvent, answer: HistoryEvent, line: number): void {
  if (answer.f === 'read' || answer.value === undefined || answer.value === null) return
  if (canonical(answer.value) !== canonical(invoked.value))
    throw new HistoryError(
      line,
      `answer ${canonical(answer.value)} differs from the invoked ${canonical(invoked.value)}`,
    )
}
