// Converts bytes to a unique string for use as a Map key, with one character per byte.

/** The bytes are those of a key or a name, and so few enough to be the arguments of one call. */
export function byteName(bytes: Uint8Array): string {
  return Reflect.apply(String.fromCharCode, undefined, bytes) as string
}
