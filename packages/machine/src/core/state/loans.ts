// A byte array cannot be frozen, so user code that reads the committed state directly gets a copy of it, called a loan.
// Only the containers that hold byte arrays make loans (see stored.ts), so the rest of the state is read at full speed.
import { sameBytes } from '@coppice/protocol'
import { copyBytes } from '../data/bytes.ts'

/** The loans of the running query, by the stored byte arrays. Outside a query, every read makes a new copy. */
let loans: Map<Uint8Array, Uint8Array> | undefined

/** The state contains no other views of an ArrayBuffer, and this test is the fastest. */
export const isBytes = (stored: unknown): stored is Uint8Array => ArrayBuffer.isView(stored)

/** Returns the value that user code may see of a stored value. */
export function lend(stored: unknown): unknown {
  if (!isBytes(stored)) return stored
  let copy = loans?.get(stored)
  if (copy === undefined) {
    copy = copyBytes(stored)
    loans?.set(stored, copy)
  }
  return copy
}

/** Runs a query, which gets the same copy at every read of a byte array. Returns undefined if it has changed a copy. */
export function withLoans<T>(query: () => T): T | undefined {
  const own = (loans = new Map<Uint8Array, Uint8Array>())
  try {
    const result = query()
    for (const [stored, copy] of own) if (!sameBytes(stored, copy)) return undefined
    return result
  } finally {
    loans = undefined
  }
}
