// Byte arrays as values. A Node.js Buffer stays a Buffer in the state, because its methods differ from a Uint8Array's.

const BUFFER = (globalThis as { Buffer?: { prototype: object } }).Buffer?.prototype

export const isBuffer = (bytes: Uint8Array): boolean => Object.getPrototypeOf(bytes) === BUFFER

export const asBuffer = (bytes: Uint8Array): Uint8Array =>
  BUFFER === undefined ? bytes : (Object.setPrototypeOf(bytes, BUFFER) as Uint8Array)

/** Copies into new memory. `Buffer.prototype.slice` would return a view of the same memory. */
export const copyBytes = (bytes: Uint8Array): Uint8Array =>
  isBuffer(bytes) ? asBuffer(new Uint8Array(bytes)) : new Uint8Array(bytes)
