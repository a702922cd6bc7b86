// Capabilities of the built-in types beyond the MergeType interface. The algorithms in this folder use
// them to visit only the changed parts of a value. A custom type has no traits and is handled as a whole.
import type { Delta } from '../delta.ts'
import type { Element, Json } from '../elements/element.ts'
import type { Conflict } from '../errors.ts'
import type { MergeType, Stamps } from '../merge-type.ts'
import type { Chars } from './chars.ts'
import type { ChangeSize, PatchLimits } from './patch.ts'

/** Addresses a child of a container: a field name, a map key, an element id or a tuple position. */
export type Step = string | number

/** A type whose values consist of values of other types. A missing child is `undefined`. */
export interface Container<V = unknown> {
  readonly kind: 'map' | 'record' | 'option' | 'listOf' | 'tuple'
  /**
   * The child types. A record has one per name in `fields`, a tuple has one per position, and every other kind has
   * exactly one.
   */
  readonly types: readonly MergeType[]
  /** All field names of a record, and those that its views and drafts show. */
  readonly fields?: { readonly all: readonly string[]; readonly visible: readonly string[] }
  /**
   * Returns the type of the child at `step` (a field name, key, id or position), or undefined if this type has no such
   * child.
   */
  typeAt(step: Step): MergeType | undefined
  get(value: V, step: Step): unknown
  /** Returns the field names, keys, ids or positions of all children of a value. */
  steps(value: V): Iterable<Step>
  /**
   * Calls `visit` for every child that is not the identical object in `a` and `b`. The two children may still be equal.
   */
  compare(a: V, b: V, visit: (step: Step, inA: unknown, inB: unknown) => void): void
  /**
   * Returns `value` with children replaced, or removed where the change is undefined. In a `listOf`, a child with a new
   * id is appended.
   */
  with(value: V, changes: ReadonlyMap<Step, unknown>): V
}

/** The reason why a merge dropped an edit. */
export type SupersededReason = 'overwritten' | 'deleted' | 'reordered' | 'conflict'

/** Reports a dropped edit, with the view of the value or the element that the edit wrote. */
export type ReportLoss = (reason: SupersededReason, value: unknown) => void

/**
 * The operations of a type whose values share their unchanged chunks. Each serializes and parses only what has
 * changed, and its result depends only on the stored texts of its arguments.
 */
export interface Chunked<V = unknown> {
  /** The stored text, which is built only where it is read. */
  stored(value: V): Chars
  /** The delta between the stored texts of two values, or undefined if it would be too long. */
  delta(before: V, after: V): Delta | undefined
  /** Applies a delta to the stored text and reads the result. Returns undefined if the general algorithm is needed. */
  patched(value: V, delta: Json, limits: PatchLimits): V | undefined
  /** See `Traits.measure`. */
  measure(before: V, after: V): ChangeSize
  /**
   * The JSON of a valid value, in a form that `fromJson` reads at no cost, and with the same chunks. `isParsed` is true
   * if the whole value has just been read from its stored text.
   */
  reusable(value: V, isParsed?: boolean): Json
  /** True if `fromJson` is known to accept the value's JSON. */
  isValid(value: V): boolean
}

export interface Traits<V = unknown> {
  readonly container?: Container<V>
  readonly chunked?: Chunked<V>
  /** Builds the result of `storedText` without the intermediate JSON. */
  text?(value: V): string
  /** Estimates the size of the change between two unequal values. `added - removed` is exact. */
  measure?(before: V, after: V): ChangeSize
  /** The unique elements of an ordered value. */
  order?(value: V): readonly Element[]
  /** Reports the changes from `base` to `mine` that the type's rule has left out of `merged`. */
  losses?(base: V, mine: V, merged: V, report: ReportLoss): void
  /** Returns `mine` with its timestamp raised, so that it wins against `theirs`. */
  promote?(theirs: V, mine: V): V
  /** Merges, takes `theirs` in each conflicting region, and reports those regions. */
  mergeRegions?(base: V, theirs: V, mine: V, report: (region: Conflict) => void): V
  /**
   * Returns the content that two values have in common. A merge that uses this content as its ancestor yields the union
   * of the two values. Returns undefined if the common content cannot be determined.
   */
  intersect?(a: V, b: V): V | undefined
  /**
   * Returns the content of `value` that `other` lacks. A type that implements `intersect` must also implement
   * `subtract`.
   */
  subtract?(value: V, other: V): V
  /** Returns a value that has the same content as `wanted`, but reuses the element ids of `value` where possible. */
  realign?(value: V, wanted: V, stamps: Stamps): V
}

// The traits of each built-in type. They are keyed by the type object, so that a type made by spreading another one
// inherits no traits.
const TRAITS = new WeakMap<object, Traits>()
const NONE: Traits = {}

export function setTraits<V>(type: MergeType<V>, traits: Traits<V>): void {
  TRAITS.set(type, traits as Traits)
}

export function isBuiltIn(type: MergeType): boolean {
  return TRAITS.has(type)
}

export function traitsOf<V>(type: Pick<MergeType<V>, 'toJson'>): Traits<V> {
  return (TRAITS.get(type) ?? NONE) as Traits<V>
}

/** The container of a map or a record. These are the types that a patch descends into. */
export function keyedContainerOf(type: MergeType): Container | undefined {
  const { container } = traitsOf(type)
  return container?.kind === 'map' || container?.kind === 'record' ? container : undefined
}
