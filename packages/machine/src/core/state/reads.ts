// The parts of the committed state that a command has read, and may therefore have copied. Its patch can refer to them.
import { isObject } from '../data/data.ts'

/** A shorter string or byte array takes about as much space as a reference to it. */
const MIN_LONG_LENGTH = 65
/** Bounds the memory of each list. */
const MAX_READS = 1_000_000

export type Sequence = string | Uint8Array

export const isLong = (value: unknown): value is Sequence =>
  (typeof value === 'string' || value instanceof Uint8Array) && value.length >= MIN_LONG_LENGTH

/** Whether an array has only primitives, which together take about as much space as a reference to it. */
export function isTinyArray(elements: readonly unknown[]): boolean {
  let bytes = 0
  for (let i = 0; i < elements.length && bytes < MIN_LONG_LENGTH; i++) {
    const element = elements[i]
    bytes += typeof element === 'string' ? 10 + element.length : isObject(element) ? Infinity : 10
  }
  return bytes < MIN_LONG_LENGTH
}

/** A value and the place at which the command has found it. Every `Draft` is one. */
export interface Place<Value = unknown> {
  readonly base: Value
  /** Undefined for the root. */
  readonly parent: Place<object> | undefined
  readonly key: unknown
  /** True if the value is a key of a Map or a Set. `key` is then its position. */
  readonly isKey?: boolean
}

export class Reads {
  /** Long strings and byte arrays. The list can include strings that the command itself has assigned. */
  readonly sequences: Place<Sequence>[] = []
  /** Arrays that are not tiny, and the other containers whose entries the command has listed. */
  readonly containers: Place<object>[] = []

  addSequence(base: Sequence, parent: Place<object>, key: unknown, isKey = false): void {
    const { sequences } = this
    if (base.length < MIN_LONG_LENGTH || sequences.length === MAX_READS) return
    const last = sequences.at(-1)
    if (last?.parent !== parent || last.key !== key || last.base !== base) sequences.push({ base, parent, key, isKey })
  }

  addContainer(place: Place<object>): void {
    const { containers } = this
    if (containers.length < MAX_READS && containers.at(-1) !== place) containers.push(place)
  }
}
