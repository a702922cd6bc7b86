// Parses sizes in human-readable form, such as 64MiB, 1.5 GB, Kubernetes' 512Mi, or 0.
const WRITTEN = /^(\d+(?:\.\d+)?)\s*(?:B|([kKMGT])B|([KMGT])iB?)?$/

/** Returns the size in bytes, or undefined if it is not a valid size. A kB has 1,000 bytes, and a KiB 1,024. */
export function parseSize(size: string | number): number | undefined {
  const [, count, decimal, binary] = WRITTEN.exec(String(size).trim()) ?? []
  if (count === undefined) return undefined
  const power = ' KMGT'.indexOf((decimal ?? binary ?? ' ').toUpperCase())
  return Math.round(Number(count) * (binary === undefined ? 1_000 : 1_024) ** power)
}
