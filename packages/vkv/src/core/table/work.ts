// Counts the work that the tables of this process do, from which a replica decides when to pause (PROTOCOL 5 R10). A unit
// is roughly 0.2 µs. No result depends on the count.

export const VISIT_WORK = 1
export const FIND_WORK = 2
export const CHANGE_WORK = 4
/** Copying 2^8 bytes is one unit, and so is hashing or comparing 2^5 bytes. */
export const COPIED_BYTES_SHIFT = 8
export const COMPARED_BYTES_SHIFT = 5

const counter = new Float64Array(1)

export function countWork(units: number): void {
  counter[0]! += units
}

/** The units of work that all tables of this process have done. */
export function workDone(): number {
  return counter[0]!
}
