// Checks the counts, versions and ids that callers pass.

export const isIntegerFrom = (least: number, value: unknown): boolean =>
  Number.isSafeInteger(value) && (value as number) >= least
