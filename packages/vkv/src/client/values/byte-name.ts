// Converts bytes to a unique string for use as a Map key, with one character per byte.
export function byteName(bytes: Uint8Array): string {
  let name = ''
  for (const byte of bytes) name += String.fromCharCode(byte)
  return name
}
