// Error messages that reading or merging a value can produce. A store keeps the answer to a merge for retries, so these
// messages are replicated state: changing one needs a new version of the state machine. The second wording of each
// message is the one that versions vkv/4 to vkv/6 use.
import { isLegacy } from './replay/legacy-rules.ts'

const worded = (current: string, legacy: string): string => (isLegacy() ? legacy : current)

export const MESSAGES = {
  loneSurrogate: () =>
    worded('a string must not contain a lone surrogate', 'a text with half of a surrogate pair has no bytes'),
  loneSurrogateInKey: () =>
    worded('a key must not contain a lone surrogate', 'a key with half of a surrogate pair has no bytes'),
  notFinite: (value: number) => worded(`${value} is not a finite number`, `${value} is no number that can be stored`),
  notInteger: (value: unknown) => worded(`${String(value)} is not an integer`, `${String(value)} is no whole number`),
  overflow: (value: number | bigint) =>
    worded(`${value} is outside the range of a counter`, `${value} is more than a counter can hold`),
  notArray: (what: string) => worded(`${what} must be an array`, `${what} must be a list`),
  notPair: () => worded('each entry must be a pair', 'each must be a pair'),
  duplicate: () => worded('an element occurs twice', 'an element stands there twice'),
  unknownField: (name: string) => worded(`the record has no field ${name}`, `a record without a field ${name}`),
  tupleLength: (wanted: number, found: number) =>
    worded(`the tuple must have ${wanted} parts, but has ${found}`, `a tuple of ${wanted} has ${found} parts`),
  badPnCounter: () =>
    worded('a pncounter must have inc and dec, both at least 0', 'a pncounter has inc and dec, none below 0'),
  badRegister: () =>
    worded(
      'an lww must have a value, an integer ts and a string by',
      'an lww has a value, a whole number ts and a text by',
    ),
  badFlagToken: () => worded('the tokens of a flag must be strings', 'the tokens of a flag are texts'),
  danglingEdge: () => worded('an edge refers to a missing vertex', 'an edge ends at a vertex that is not there'),
  wrongDeltaBase: () => 'the delta was not made from this value',
} as const
