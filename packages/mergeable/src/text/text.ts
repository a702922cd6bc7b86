// A string that merges three ways: by lines, and by words where both sides have changed the same
// lines. Different changes to the same words are a conflict, and no conflict markers are ever written.
import { diff3Merge } from 'node-diff3'
import { spend } from '../effort.ts'
import { type Conflict, invalid, MergeError } from '../errors.ts'
import { mergeType, type MergeType } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import { FEW_STEPS, MAX_CUT_DEPTH, partition, stepsOf, type Three, tokenCodes } from './partition.ts'
import { lines, type Split, words } from './tokens.ts'

/** Edits a text. Positions and lengths count UTF-16 code units, as the methods of a string do. */
export interface TextDraft {
  readonly value: string
  set(text: string): void
  /** Replaces the `length` characters at position `at` with `text`. */
  splice(at: number, length: number, text: string): void
}

/** The cost per token of splitting a long text into separately merged parts, in the steps that `spend` counts. */
const STEPS_PER_TOKEN = 1_000

/** A text that merges by lines and words, and reports a conflict. For typing together, see `sharedText`. */
export function text(): MergeType<string, string, TextDraft> {
  return mergeType<string, string, TextDraft>(
    {
      name: 'text',
      empty: '',
      merge: (lca, current, incoming) =>
        merge(lca, current, incoming, lines, (conflict) => {
          throw new MergeError('CONFLICT', 'both sides have changed the same words', { conflict })
        }),
      equals: (a, b) => a === b,
      view: (value) => value,
      toJson: (value) => value,
      fromJson: checkedText,
      edit(value) {
        let now = value
        return {
          draft: {
            get value() {
              return now
            },
            set(next) {
              now = checkedText(next)
            },
            splice(at, length, inserted) {
              const before = now.slice(0, at)
              const after = now.slice(at + length)
              // Check only the inserted text and its edges. The rest is known to be well formed, unless the range cuts
              // a surrogate pair.
              checkedText(
                before.slice(-1).replace(/[^\ud800-\udbff]/, '') +
                  inserted +
                  after.slice(0, 1).replace(/[^\udc00-\udfff]/, ''),
              )
              now = before + inserted + after
            },
          },
          result: () => now,
        }
      },
    },
    { mergeRegions: (base, theirs, mine, report) => merge(base, theirs, mine, lines, report) },
  )
}

/** Throws for anything but a string that has a UTF-8 encoding. */
export function checkedText(value: unknown): string {
  if (typeof value !== 'string') throw invalid('a text must be a string')
  if (!value.isWellFormed()) throw invalid(MESSAGES.loneSurrogate())
  return value
}

/**
 * Merges three texts. Calls `onConflict` for each conflicting region; if that call returns, the region keeps the text
 * of `current`.
 */
function merge(
  base: string,
  current: string,
  incoming: string,
  split: Split,
  onConflict: (region: Conflict) => void,
): string {
  // Encode tokens as numbers, because node-diff3 uses tokens as keys of an object, where a string such as `__proto__`
  // would fail.
  const { encode, table } = tokenCodes()
  const decode = (codes: readonly number[]): string => codes.map((code) => table[code]!).join('')
  return regionsOf([encode(split(current)), encode(split(base)), encode(split(incoming))])
    .map(({ ok, conflict }) => {
      if (ok !== undefined) return decode(ok)
      const [o, a, b] = [conflict!.o, conflict!.a, conflict!.b].map(decode) as [string, string, string]
      if (split === lines) return merge(o, a, b, words, onConflict)
      onConflict({ base: o, current: a, incoming: b })
      return a
    })
    .join('')
}

function regionsOf(three: Three, depth = 0): ReturnType<typeof diff3Merge<number>> {
  const [[first]] = three
  // A part that consists only of the token at a cut is the same in all three versions, and needs no comparison.
  if (depth > 0 && three.every((codes) => codes.length === 1 && codes[0] === first)) return [{ ok: [first!] }]
  const steps = stepsOf(three)
  if (steps > FEW_STEPS && depth < MAX_CUT_DEPTH) {
    spend(STEPS_PER_TOKEN * three[1].length)
    const parts = partition(three)
    if (parts.length > 1) return parts.flatMap((part) => regionsOf(part, depth + 1))
  }
  spend(steps)
  const [current, base, incoming] = three.map((codes) => [...codes]) as [number[], number[], number[]]
  return diff3Merge(current, base, incoming, { excludeFalseConflicts: true })
}
