// Parses sizes in human-readable form, such as 64MiB, 1.5 GiB or 0.
const WRITTEN = /^(\d+(?:\.\d+)?)\s*(B|KiB|MiB|GiB|TiB)?$/
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

/** @internal Returns the size in bytes, or undefined if it is not a valid size. */
export function parseSize(size: string | number): number | undefined {
  const match = WRITTEN.exec(String(size).trim())
  return match === null ? undefined : Math.round(Number(match[1]) * 1024 ** UNITS.indexOf(match[2] ?? 'B'))
}
