// Encodes the operations of one key for the searches. There are five kinds of operations, states are small integers,
// and the data is stored in typed arrays.
import { ABSENT, DEAD, DEAD_OTHER, States, wantedValues } from './states.ts'
import type { Operation } from './history.ts'
import type { Json } from './json.ts'

/**
 * Stands for the state before the first write, where the operation that wrote an observed value is expected (see
 * sources.ts).
 */
export const INITIAL = -1
/**
 * Used in place of the operation that wrote an observed value, when no particular value was observed. That applies to a
 * write, a failed comparison, and an append that no read has seen.
 */
export const NONE = -2

/** The kind of an operation that requires the state to equal `a`. */
export const READ = 0
/** The kind of a failed compare-and-swap, which requires the state to differ from `a`. */
export const DIFFERS = 1
/** The kind of an operation that sets the state to `a`. */
export const WRITE = 2
/** The kind of a successful compare-and-swap, which requires the state to equal `a` and sets it to `b`. */
export const CAS = 3
/** The kind of an operation that appends a text to the state. */
export const APPEND = 4

/**
 * The history of one key. Operation i was invoked at calls[i] and returned at returns[i]. A return of Infinity marks an
 * open operation, which need not take effect.
 */
export interface Encoded {
  readonly operations: readonly Operation[]
  readonly states: States
  readonly n: number
  readonly kind: Uint8Array
  readonly a: Int32Array
  readonly b: Int32Array
  readonly texts: readonly string[]
  /** The lines of the invocation and of the response. */
  readonly calls: Float64Array
  readonly returns: Float64Array
  /** Calls and returns in order: operation i as 2i (call) and 2i + 1 (return). */
  readonly events: Int32Array
  /**
   * Whether the history has a failed compare-and-swap. If so, the search must also consider when a value is
   * overwritten, and not only when a value is written.
   */
  readonly hasDiffers: boolean
}

/** Drops the operations that constrain nothing: failed writes and appends, and reads without a response. */
export function encode(all: readonly Operation[]): Encoded {
  const operations = all.filter(
    ({ f, outcome, value }) =>
      !(outcome === 'fail' && f !== 'cas') &&
      !(outcome === 'open' && f === 'read') &&
      // Drop an unanswered cas whose old and new values are equal, because it changes nothing.
      !(outcome === 'open' && f === 'cas' && sameEnds(value)),
  )
  const states = new States(
    wantedValues(operations),
    operations.some(({ f }) => f === 'append'),
  )
  const n = operations.length
  const kind = new Uint8Array(n)
  const a = new Int32Array(n)
  const b = new Int32Array(n)
  const calls = new Float64Array(n)
  const returns = new Float64Array(n)
  const texts: string[] = []
  operations.forEach((operation, i) => {
    const [k, x, y] = encodeOne(operation, states)
    kind[i] = k
    a[i] = x
    b[i] = y
    texts.push(k === APPEND ? String(operation.value ?? '') : '')
    calls[i] = operation.invoked
    returns[i] = operation.completed
  })
  return {
    operations,
    states,
    n,
    kind,
    a,
    b,
    texts,
    calls,
    returns,
    events: order(calls, returns),
    hasDiffers: kind.includes(DIFFERS),
  }
}

function sameEnds(value: Json): boolean {
  const states = new States(value as Json[], false)
  return states.of((value as Json[])[0] ?? null) === states.of((value as Json[])[1] ?? null)
}

function encodeOne({ f, value, outcome }: Operation, states: States): [kind: number, a: number, b: number] {
  switch (f) {
    case 'read':
      return [READ, states.of(value), DEAD]
    case 'write':
      return [WRITE, states.of(value), DEAD]
    case 'append':
      return [APPEND, DEAD, DEAD]
    case 'cas': {
      const [old, next] = value as readonly Json[]
      const from = states.of(old ?? null)
      const to = states.of(next ?? null)
      if (outcome === 'fail') return [DIFFERS, from, DEAD]
      // A cas that writes the value that it found is only a read.
      return from === to ? [READ, from, DEAD] : [CAS, from, to]
    }
  }
}

function order(calls: Float64Array, returns: Float64Array): Int32Array {
  const events: number[] = []
  const at: number[] = []
  calls.forEach((call, i) => {
    events.push(2 * i)
    at[2 * i] = call
    if (returns[i] === Infinity) return
    events.push(2 * i + 1)
    at[2 * i + 1] = returns[i]!
  })
  return Int32Array.from(events.sort((x, y) => at[x]! - at[y]!))
}

/** Returns the state after the mutation `op`, or -1 if the mutation cannot take effect in `state`. */
export function after(h: Encoded, op: number, state: number): number {
  switch (h.kind[op]) {
    case WRITE:
      return h.a[op]!
    case CAS:
      return h.a[op] === state ? h.b[op]! : -1
    default:
      return h.states.append(state, h.texts[op]!)
  }
}

/** The state that a mutation produces, or -1 for an append, whose result depends on the previous state. */
export function makes(h: Encoded, op: number): number {
  return h.kind[op] === WRITE ? h.a[op]! : h.kind[op] === CAS ? h.b[op]! : -1
}

export { ABSENT, DEAD, DEAD_OTHER }
