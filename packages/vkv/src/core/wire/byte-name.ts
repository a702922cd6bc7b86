// Converts bytes to a unique string for use as a Map key, with one character per byte.

/** The bytes are those of a key or a name, and so few enough to be the arguments of one call. */
export function byteName(bytes: Uint8Array): string {
  // V8 spreads an ordinary array much faster than a typed one.
  const codes = new Array<number>(bytes.length)
  for (let i = 0; i < codes.length; i++) codes[i] = bytes[i]!
  return Reflect.apply(String.fromCharCode, undefined, codes) as string
}
