// The ways to write a duration, each with its milliseconds. The parser, the command and the store must agree on them.
export const SPELLINGS: readonly (readonly [number | string, number])[] = [
  [250, 250],
  ['250ms', 250],
  [' 10 s ', 10_000],
  ['1.5m', 90_000],
  ['1h', 3_600_000],
  ['90d', 7_776_000_000],
]
