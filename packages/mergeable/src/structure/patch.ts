// A patch describes the difference between two values of a type, in terms of their stored JSON. It
// descends into maps and records, so its size and its cost follow the change rather than the value.
//
//   { key: patch, … }   changes these members of an object
//   []                  removes the member
//   [json]              replaces the value; a scalar needs no brackets
//   [0, delta]          replaces the value with the result of a delta on its stored text
import { applyDelta, deltaOf } from '../delta.ts'
import type { Json } from '../elements/element.ts'
import { textOf } from '../elements/order.ts'
import { invalid, within } from '../errors.ts'
import { fieldsOf, type MergeType, storedText } from '../merge-type.ts'
import { checkedKey } from '../types/maps.ts'
import { keyedContainerOf, type Step, traitsOf } from './traits.ts'
import { readJson } from './read-json.ts'

/** The text of the patch that changes nothing. */
export const NO_CHANGE = '{}'
/** A value with a shorter text is replaced as a whole. */
const MIN_DELTA_CHARS = 100
/** The search for a delta gives up after this many new characters, because each of them costs time. */
export const MAX_LITERAL_CHARS = 256 * 1_024

/** Returns the text of the patch that turns `before` into `after`. */
export function diff(type: MergeType, before: unknown, after: unknown): string {
  if (before === after) return NO_CHANGE
  const container = keyedContainerOf(type)
  if (container === undefined) {
    if (type.equals(before, after)) return NO_CHANGE
    const { chunked } = traitsOf(type)
    const text = chunked?.stored(after) ?? storedText(type, after)
    const delta =
      text.length < MIN_DELTA_CHARS
        ? undefined
        : typeof text === 'string'
          ? deltaOf(storedText(type, before), text, MAX_LITERAL_CHARS)
          : chunked!.delta(before, after)
    return delta === undefined ? replacement(text.slice(0, text.length)) : `[0,${JSON.stringify(delta)}]`
  }
  const members: string[] = []
  container.compare(before, after, (step, a, b) => {
    const child = container.typeAt(step)!
    const patch = b === undefined ? '[]' : a === undefined ? replacement(storedText(child, b)) : diff(child, a, b)
    if (patch !== NO_CHANGE) members.push(`${JSON.stringify(step)}:${patch}`)
  })
  return `{${members.join(',')}}`
}

function replacement(text: string): string {
  return text[0] === '{' || text[0] === '[' ? `[${text}]` : text
}

/** Whether a parsed patch changes members of an object, rather than the value as a whole. */
export function isNested(patch: Json): patch is { readonly [key: string]: Json } {
  return typeof patch === 'object' && patch !== null && !Array.isArray(patch)
}

export function isRemoval(patch: Json): boolean {
  return Array.isArray(patch) && patch.length === 0
}

/** Bounds for a patch that comes from an untrusted client. */
export interface PatchLimits {
  parse(text: string): Json
  readonly maxChars: number
}

const TRUSTED: PatchLimits = { parse: readJson, maxChars: Infinity }

/** Applies the text of a patch. The result shares every unchanged part with `value`. */
export function applyPatch(type: MergeType, value: unknown, patch: string): unknown {
  return patched(type, value, TRUSTED.parse(patch), TRUSTED)
}

/** Applies a parsed patch. Throws a MergeError if it does not fit the value. */
export function patched(type: MergeType, value: unknown, patch: Json, limits: PatchLimits): unknown {
  if (typeof patch !== 'object' || patch === null) return type.fromJson(patch)
  if (Array.isArray(patch) && patch.length === 1) return type.fromJson(patch[0])
  if (value === undefined) throw invalid('the patch changes a value that is missing')
  if (!isNested(patch)) {
    if (patch.length !== 2 || patch[0] !== 0) throw invalid('the patch is malformed')
    return (
      traitsOf(type).chunked?.patched(value, patch[1]!, limits) ??
      type.fromJson(limits.parse(applyDelta(storedText(type, value), patch[1], limits.maxChars)))
    )
  }
  const keys = Object.keys(patch)
  if (keys.length === 0) return value
  const container = keyedContainerOf(type)
  if (container === undefined) return type.fromJson(patchedJson(type.toJson(value, 'short'), patch, limits))
  const changes = new Map<Step, unknown>()
  for (const key of keys) {
    const child = container.typeAt(checkedKey(key))
    if (child === undefined) throw invalid(`the record has no field ${key}`)
    const part = patch[key]!
    changes.set(
      key,
      isRemoval(part) ? undefined : within(key, () => patched(child, container.get(value, key), part, limits)),
    )
  }
  return container.with(value, changes)
}

/**
 * Applies a patch to plain JSON. This is needed when an application wraps a built-in map or record in its own type of
 * the same name. That type has no traits, but the store still sends patches that follow the structure of the built-in
 * type.
 */
function patchedJson(json: Json | undefined, patch: Json, limits: PatchLimits): Json {
  if (typeof patch !== 'object' || patch === null) return patch
  if (!isNested(patch)) {
    return patch.length === 1 ? patch[0]! : limits.parse(applyDelta(textOf(json ?? null), patch[1], limits.maxChars))
  }
  const members = fieldsOf(json, 'the target of the patch') as Map<string, Json>
  for (const [key, part] of Object.entries(patch)) {
    if (isRemoval(part)) members.delete(key)
    else members.set(key, patchedJson(members.get(key), part, limits))
  }
  return Object.fromEntries(members)
}

/** The sizes of a change, in characters of stored text. */
export interface ChangeSize {
  added: number
  removed: number
}

/** Measures the parts that differ. Both sizes are 0 exactly if the values are equal. */
export function measure(
  type: MergeType,
  before: unknown,
  after: unknown,
  size: ChangeSize = { added: 0, removed: 0 },
): ChangeSize {
  const container = keyedContainerOf(type)
  if (container !== undefined) {
    container.compare(before, after, (step, a, b) => {
      const child = container.typeAt(step)!
      if (a === undefined) size.added += memberChars(step, child, b)
      else if (b === undefined) size.removed += memberChars(step, child, a)
      else measure(child, a, b, size)
    })
  } else if (!type.equals(before, after)) {
    const traits = traitsOf(type)
    const change = (traits.chunked ?? traits).measure?.(before, after)
    size.removed += change?.removed ?? storedText(type, before).length
    size.added += change?.added ?? storedText(type, after).length
  }
  return size
}

/** A member takes its key in quotation marks, a colon, its value and a comma. */
function memberChars(key: Step, type: MergeType, value: unknown): number {
  return String(key).length + 4 + storedText(type, value).length
}
