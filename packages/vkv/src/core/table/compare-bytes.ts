// The order of keys: lexicographic by byte, with a prefix sorting before its extensions.

/**
 * Returns a negative number, zero or a positive number if a[aStart, aEnd) is below, equal to or above b[bStart, bEnd).
 */
export function compareBytes(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const aLength = aEnd - aStart
  const bLength = bEnd - bStart
  const n = aLength < bLength ? aLength : bLength
  for (let i = 0; i < n; i++) {
    const d = a[aStart + i]! - b[bStart + i]!
    if (d !== 0) return d
  }
  return aLength - bLength
}

export function beginsWith(b: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  const prefixEnd = start + prefix.length
  return prefixEnd <= end && compareBytes(b, start, prefixEnd, prefix, 0, prefix.length) === 0
}
