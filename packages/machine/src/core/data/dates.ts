// Dates as values. Nothing in this file reads the clock.

/** The built-in constructor. The global `Date` is replaced while a command runs. */
export const NativeDate = Date

export const isDate = (value: unknown): value is Date => value instanceof NativeDate

export const dateOf = (unixMs: number): Date => new NativeDate(unixMs)
