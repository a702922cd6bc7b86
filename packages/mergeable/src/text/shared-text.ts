// A text for collaborative editing. As in a sequence CRDT, every character has a unique id, so a
// merge knows exactly what each side inserted and deleted. Unlike a CRDT it needs no tombstones,
// because a three-way merge has the common ancestor.
import type { Json } from '../elements/element.ts'
import { invalid, isOwnMergeError, within } from '../errors.ts'
import { arrayOf, mergeType, type MergeType } from '../merge-type.ts'
import { MAX_LITERAL_CHARS, type PatchLimits } from '../structure/patch.ts'
import type { Chunked } from '../structure/traits.ts'
import { hasUniqueIds, mergeLists } from './merge-lists.ts'
import { arrayOfRuns, deferredList, listOfRuns } from './run-array.ts'
import { RunEditor } from './run-editor.ts'
import { type RunList, runsOf, storedCharsOf, stretchesOf } from './run-list.ts'
import { appendRun, intersectRuns, mergeRuns, subtractRuns, type TextRun } from './runs.ts'
import { insertionsBetween } from './splices.ts'
import { StoredRuns } from './stored-runs.ts'
import { checkedText, type TextDraft } from './text.ts'
import { readJson } from '../structure/read-json.ts'

type Runs = readonly TextRun[]

/** Offsets are below this number. */
const MAX_OFFSET = 2 ** 52

/**
 * A text that several people type into at the same time. It never has a conflict: concurrent insertions
 * are all kept and are never interleaved, and edits replace whole graphemes.
 */
export function sharedText(): MergeType<readonly TextRun[], string, TextDraft> {
  return mergeType<Runs, string, TextDraft>(
    {
      name: 'sharedText',
      empty: [],
      merge,
      equals: (a, b) => a === b || isSameText(a, b),
      view: stringOf,
      toJson: plain,
      fromJson: (json) => (Array.isArray(json) && deferredList(json) !== undefined ? json : runsFrom(json)),
      edit: (runs, stamps) => new RunEditor(runs, stamps),
    },
    {
      text: (runs) => JSON.stringify(plain(runs)),
      chunked: CHUNKED,
      intersect: (a, b) => intersectRuns(plain(a), plain(b)),
      subtract: (a, b) => subtractRuns(plain(a), plain(b)),
      realign(runs, wanted, stamps) {
        const editor = new RunEditor(runs, stamps)
        const text = stringOf(wanted)
        // `set` alone would write the characters between two insertions into one word anew, and so undo their deletion.
        for (const { from, text: inserted } of insertionsBetween(stringOf(runs), text).toReversed())
          editor.draft.splice(from, 0, inserted)
        editor.draft.set(text)
        return editor.result()
      },
    },
  )
}

const CHUNKED: Chunked<Runs> = {
  stored: (runs) => new StoredRuns(listOfRuns(runs)),
  delta: (before, after) =>
    new StoredRuns(listOfRuns(before)).deltaTo(new StoredRuns(listOfRuns(after)), MAX_LITERAL_CHARS),
  patched,
  measure(before, after) {
    const [a, b] = [listOfRuns(before), listOfRuns(after)]
    const shorter = Math.min(a.chunks.length, b.chunks.length)
    let [head, tail] = [0, 1]
    while (head < shorter && a.chunks[head] === b.chunks[head]) head++
    while (head + tail <= shorter && a.chunks[a.chunks.length - tail] === b.chunks[b.chunks.length - tail]) tail++
    const growth = b.storedLength - a.storedLength
    const end = b.chunks.length - tail + 1
    const own = end - head < 8 ? b.chunks.slice(head, end) : stretchesOf([a, b]).flatMap((each) => each.own[1]!)
    const added = Math.max(1, growth, storedCharsOf(own, 0, own.length))
    return { added, removed: added - growth }
  },
  reusable: (runs) => arrayOfRuns(listOfRuns(runs)),
  isValid: (runs) => deferredList(runs)?.hasUniqueIds === true,
}

function merge(lca: Runs, current: Runs, incoming: Runs): Runs {
  const isShort = [lca, current, incoming].every((runs) => deferredList(runs) === undefined)
  const list = isShort ? undefined : mergeLists(listOfRuns(lca), listOfRuns(current), listOfRuns(incoming))
  if (list !== undefined) return arrayOfRuns(list)
  const merged = mergeRuns(plain(lca), plain(current), plain(incoming))
  // Let the result share chunks with `current`, so that the next merge can skip them.
  const delta = isShort ? undefined : CHUNKED.delta(current, merged)
  return (delta && patched(current, delta, { parse: readJson, maxChars: Infinity })) ?? merged
}

function patched(runs: Runs, delta: Json, { parse, maxChars }: PatchLimits): Runs | undefined {
  const before = listOfRuns(runs)
  if (before.chunks.length < 2) return undefined
  let after: RunList | undefined
  try {
    after = new StoredRuns(before).patched(delta, maxChars, (json) => runsFrom(parse(json)))
  } catch (error) {
    // The caller then parses the whole text, and reports the error with its position in that text.
    if (!(isOwnMergeError(error) || error instanceof SyntaxError)) throw error
  }
  // Checking the ids now, while the difference is small, saves later merges from checking the whole text.
  return after !== undefined && hasUniqueIds(before) && hasUniqueIds(after, before) ? arrayOfRuns(after) : undefined
}

function isSameText(a: Runs, b: Runs): boolean {
  if (deferredList(a) === undefined && deferredList(b) === undefined) return isSameRuns(a, b)
  const [x, y] = [listOfRuns(a), listOfRuns(b)]
  if (x.length !== y.length || x.storedLength !== y.storedLength) return false
  const stretches = stretchesOf([x, y])
  const lengthOf = (chunks: RunList['chunks']): number => chunks.reduce((sum, { length }) => sum + length, 0)
  // Equal texts have a shared chunk at different positions only if they contain it twice.
  if (stretches.some(({ own }) => lengthOf(own[0]!) !== lengthOf(own[1]!)))
    return !hasUniqueIds(x) && isSameRuns(plain(a), plain(b))
  return stretches.every(({ own }) => isSameRuns(runsOf(own[0]!), runsOf(own[1]!)))
}

function isSameRuns(a: Runs, b: Runs): boolean {
  return a.length === b.length && a.every((run, i) => run === b[i] || run.every((part, n) => part === b[i]![n]))
}

/** Returns the runs as an ordinary array. */
function plain(runs: Runs): Runs {
  const list = deferredList(runs)
  return list === undefined ? runs : runsOf(list.chunks)
}

function stringOf(runs: Runs): string {
  return deferredList(runs)?.slice(0, Infinity) ?? runs.map((run) => run[2]).join('')
}

function runsFrom(json: unknown): Runs {
  const runs: TextRun[] = []
  for (const [i, each] of arrayOf(json, 'a sharedText').entries())
    appendRun(
      runs,
      within(i, () => runFrom(each)),
    )
  return runs
}

function runFrom(json: unknown): TextRun {
  const [writer, offset, text, ...rest] = arrayOf(json, 'a run')
  const isOffset = Number.isSafeInteger(offset) && (offset as number) >= 0 && (offset as number) < MAX_OFFSET
  if (typeof writer !== 'string' || !isOffset || text === '' || rest.length > 0)
    throw invalid('a run must be [writer, offset, text] with a text that is not empty')
  return [checkedText(writer), offset as number, checkedText(text)]
}
