// Parses sizes in human-readable form, such as 64MiB, 1.5 GiB or 0.
const UNITS: Readonly<Record<string, number>> = { '': 1, B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 }

/** Returns the size in bytes, or undefined if it is not a valid size. */
export function parseSize(size: string | number): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s*([A-Za-z]*)$/.exec(String(size).trim())
  const unit = match === null ? undefined : UNITS[match[2]!]
  return unit === undefined ? undefined : Math.round(Number(match![1]) * unit)
}
