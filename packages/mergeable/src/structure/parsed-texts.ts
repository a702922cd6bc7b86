// Keeps the long texts of a stored value parsed from one merge to the next, in the value's index. A text here is the
// stored JSON of a `sharedText` or a `listOf`. A merge then reads and writes only the parts of it that change. Like the
// rest of the index, this is a cache.
import type { Delta } from '../delta.ts'
import type { Json } from '../elements/element.ts'
import type { MergeType } from '../merge-type.ts'
import { isLowSurrogate } from '../text/run-list.ts'
import type { Chars } from './chars.ts'
import { MemberIndex } from './member-index.ts'
import { isNested, isRemoval } from './patch.ts'
import { keyedContainerOf, type Step, traitsOf } from './traits.ts'

/**
 * Adds the long texts of the index `from` to `to`, the index of the next version. `patch` leads to that version, and
 * `value` has at least the members that the patch touches. Returns the approximate size of the parsed texts that only
 * `from` has, in characters.
 */
export function carryTexts(
  type: MergeType,
  from: MemberIndex,
  to: MemberIndex,
  patch: Json | undefined,
  value: unknown,
): number {
  const { text } = from
  const { chunked } = traitsOf(type)
  if (text !== undefined && chunked !== undefined) {
    if (patch === undefined || isNested(patch)) {
      to.text = text
      return 0
    }
    if (isRemoval(patch) || text.json === undefined) return text.length
    to.text = { length: chunked.stored(value).length, json: chunked.reusable(value) }
    return chunked.measure(type.fromJson(text.json), type.fromJson(to.text.json)).removed
  }
  const container = keyedContainerOf(type)
  let dropped = 0
  for (const [key, child] of container === undefined ? [] : from.children) {
    // If the whole container is replaced or removed, so is each member.
    const part = patch === undefined || isNested(patch) ? patch && memberOf(patch, key) : []
    const next = to.children.get(key) ?? new MemberIndex()
    const inner = part === undefined || isRemoval(part) ? undefined : container!.get(value, key)
    dropped += carryTexts(container!.typeAt(key)!, child, next, part, inner)
    if (next.hasTexts) to.children.set(key, next)
  }
  return dropped
}

function memberOf(patch: { readonly [key: string]: Json }, key: string): Json | undefined {
  return Object.hasOwn(patch, key) ? patch[key] : undefined
}

/** Replaces the texts in a value that are known to be valid with empty ones, so that validating it is cheap. */
export function withoutValidTexts(type: MergeType, value: unknown): unknown {
  const container = keyedContainerOf(type)
  if (container === undefined) return traitsOf(type).chunked?.isValid(value) === true ? type.empty : value
  const changes = new Map<Step, unknown>()
  for (const step of container.steps(value)) {
    const child = container.get(value, step)
    const rest = withoutValidTexts(container.typeAt(step)!, child)
    if (rest !== child) changes.set(step, rest)
  }
  return changes.size === 0 ? value : container.with(value, changes)
}

/** Returns an equivalent delta to the text `next` whose parts do not separate a surrogate pair. */
export function withWholeCharacters(delta: Delta, next: Chars): Delta {
  const isInsidePair = (at: number): boolean => at < next.length && isLowSurrogate(next.charCodeAt(at))
  const parts: Delta[number][] = []
  let [at, written] = [0, 0]
  for (const part of delta) {
    const start = at
    at += typeof part === 'string' ? part.length : part[1]
    if (typeof part === 'string') continue
    const [from, to] = [start + Number(isInsidePair(start)), at - Number(isInsidePair(at))]
    parts.push(next.slice(written, from), [part[0] + from - start, to - from])
    written = to
  }
  return [...parts, next.slice(written, next.length)]
}
