// The interface of a mergeable type. Values are immutable: a merge or an edit returns a new value.
import type { Json } from './elements/element.ts'
import { textOf } from './elements/order.ts'
import { invalid } from './errors.ts'
import { MESSAGES } from './messages.ts'
import { setTraits, type Traits, traitsOf } from './structure/traits.ts'

/** Supplies an edit with the identity of its writer and with unique tokens. */
export interface Stamps {
  /** A short name of the writer, stored with each write of a register. It only breaks ties. */
  readonly by: string
  /** Returns a string that no copy has used before. */
  fresh(): string
  /**
   * Like `fresh`, but short, for the writer of a shared text's characters.
   * @internal
   */
  freshWriter?(): string
  /**
   * Set while a migration runs. It converts several values separately, so what it writes must not depend on `fresh`.
   * @internal
   */
  readonly migration?: {
    /** The token of every write to an `orset`, an `mvreg` or a flag. */
    readonly token: string
    /** Returns the id of a new `listOf` element. */
    elementId(): string
  }
}

/** An edit in progress. */
export interface Editing<V, Draft> {
  /** The object that the application's function changes. */
  readonly draft: Draft
  /** Returns the value with all changes so far. */
  result(): V
}

/**
 * A type whose values merge. `V` is the internal value, `View` is the value as the application reads
 * it, and `Draft` is the interface that edits it. `merge` throws a MergeError if there is no correct result.
 */
export interface MergeType<V = unknown, View = unknown, Draft = unknown> {
  /** The type expression that `parseType` reads: `map<record{cost:counter,tags:set}>`. */
  readonly name: string
  readonly empty: V
  /** Merges two values that were both derived from `lca`, their lowest common ancestor. */
  merge(lca: V, current: V, incoming: V): V
  equals(a: V, b: V): boolean
  view(value: V): View
  /**
   * Returns the value as JSON. Equal values have equal JSON, apart from the order of keys. The `form` 'short' selects
   * the compact form that is stored and sent. A type that contains other types must pass `form` on to them.
   */
  toJson(value: V, form?: 'short'): Json
  /** Reads either form that `toJson` writes. Throws a MergeError that describes an invalid value. */
  fromJson(json: unknown): V
  edit(value: V, stamps: Stamps): Editing<V, Draft>
}

/** The view of a type's values. */
export type ViewOf<T> = T extends MergeType<infer _V, infer View, infer _D> ? View : never
/** The draft that edits a type's values. */
export type DraftOf<T> = T extends MergeType<infer _V, infer _W, infer Draft> ? Draft : never
/** The internal value of a type. */
export type ValueOf<T> = T extends MergeType<infer V, infer _W, infer _D> ? V : never

/** Defines a built-in type. `definition.merge` is called only when both sides differ from their common ancestor. */
export function mergeType<V, View, Draft>(
  definition: MergeType<V, View, Draft>,
  traits: Traits<V> = {},
): MergeType<V, View, Draft> {
  const type: MergeType<V, View, Draft> = {
    ...definition,
    merge(lca, current, incoming) {
      if (definition.equals(lca, current)) return incoming
      if (definition.equals(lca, incoming)) return current
      return definition.merge(lca, current, incoming)
    },
    view(value) {
      const view = definition.view(value)
      // Return a copy of an array, so that an application that sorts its view does not change the value.
      return view === (value as unknown) && Array.isArray(view) ? (view.slice() as View) : view
    },
  }
  setTraits(type, traits)
  return type
}

/** Applies `change` to a draft of `value` and returns the new value. */
export function edit<V, View, Draft>(
  type: MergeType<V, View, Draft>,
  value: V,
  stamps: Stamps,
  change: (draft: Draft) => void,
): V {
  const editing = type.edit(value, stamps)
  change(editing.draft)
  return editing.result()
}

/** Returns the token that distinguishes a write from concurrent writes of the same content. */
export function writeToken(stamps: Stamps): string {
  return stamps.migration?.token ?? stamps.fresh()
}

/** Returns the canonical JSON text in which a value is stored and sent. Equal values have equal texts. */
export function storedText<V>(type: Pick<MergeType<V>, 'toJson'>, value: V): string {
  return traitsOf(type).text?.(value) ?? textOf(type.toJson(value, 'short'))
}

/** Throws unless `json` is a JSON object. */
export function objectOf(json: unknown, what: string): Readonly<Record<string, unknown>> {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) throw invalid(`${what} must be an object`)
  return json as Record<string, unknown>
}

/** The own properties of a JSON object. A key such as `__proto__` is treated like any other. */
export function fieldsOf(json: unknown, what: string): Map<string, unknown> {
  return new Map(Object.entries(objectOf(json, what)))
}

/** Throws unless `json` is an array. */
export function arrayOf(json: unknown, what: string): readonly unknown[] {
  if (!Array.isArray(json)) throw invalid(MESSAGES.notArray(what))
  return json
}
