// Maps and options. The set of keys merges as a set, so a deletion wins over a concurrent change, and
// the values under one key merge by their type.
import { SortedMap } from '../elements/sorted-map.ts'
import { invalid, within } from '../errors.ts'
import { isLegacy } from '../replay/legacy-rules.ts'
import { type Editing, fieldsOf, mergeType, type MergeType, objectOf, type Stamps, storedText } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import type { Container } from '../structure/traits.ts'

/** Edits a map. */
export interface MapDraft<Draft> {
  readonly keys: readonly string[]
  has(key: string): boolean
  /** Returns the draft of the value under `key`. A missing key is created with the empty value. */
  at(key: string): Draft
  delete(key: string): void
}

/** Edits an optional value. */
export interface OptionDraft<Draft> {
  readonly isThere: boolean
  /** The draft of the value. A missing value is created empty. */
  readonly some: Draft
  clear(): void
}

type Entries<V> = ReadonlyMap<string, V>
type Optional<V> = null | { readonly some: V }

/** A map from strings to values of `type`. */
export function map<V, View, Draft>(
  type: MergeType<V, View, Draft>,
): MergeType<Entries<V>, { readonly [key: string]: View }, MapDraft<Draft>> {
  return mergeType<Entries<V>, { readonly [key: string]: View }, MapDraft<Draft>>(
    {
      name: `map<${type.name}>`,
      empty: SortedMap.of([], []),
      merge: (lca, current, incoming) => mergeEntries(type, lca, current, incoming),
      equals: (a, b) =>
        a === b ||
        (a.size === b.size &&
          SortedMap.from(a).compare(
            SortedMap.from(b),
            (_, x, y) => x !== undefined && y !== undefined && type.equals(x, y),
          )),
      view: (entries) => mapToObject(entries, (value) => type.view(value)),
      toJson: (entries, form) => mapToObject(entries, (value) => type.toJson(value, form)),
      fromJson(json) {
        const object = objectOf(json, 'a map')
        const keys = Object.keys(object)
        return SortedMap.of(
          keys,
          keys.map((key) => within(checkedKey(key), () => type.fromJson(object[key]))),
        )
      },
      edit: (entries, stamps) => new MapEditor(type, entries, stamps),
    },
    {
      container: {
        kind: 'map',
        types: [type],
        typeAt: () => type,
        get: (entries, key) => entries.get(key as string),
        steps: (entries) => entries.keys(),
        compare: (a, b, visit) => void SortedMap.from(a).compare(SortedMap.from(b), visit),
        with: (entries, changes) => SortedMap.from(entries).with(changes as ReadonlyMap<string, V | undefined>),
      },
      text(entries) {
        const members: string[] = []
        SortedMap.from(entries).forEach((value, key) =>
          members.push(`${JSON.stringify(key)}:${storedText(type, value)}`),
        )
        return `{${members.join(',')}}`
      },
    },
  )
}

/** A value of `type` that may be missing. */
export function option<V, View, Draft>(
  type: MergeType<V, View, Draft>,
): MergeType<Optional<V>, View | null, OptionDraft<Draft>> {
  const entriesOf = (value: Optional<V>): Entries<V> => new Map(value === null ? [] : [['some', value.some]])
  const valueOf = (entries: Entries<V>): Optional<V> => (entries.has('some') ? { some: entries.get('some')! } : null)
  const container: Container<Optional<V>> = {
    kind: 'option',
    types: [type],
    typeAt: () => type,
    get: (value) => value?.some,
    steps: (value) => (value === null ? [] : ['some']),
    compare(a, b, visit) {
      if (a?.some !== b?.some) visit('some', a?.some, b?.some)
    },
    with(value, changes) {
      if (!changes.has('some')) return value
      const some = changes.get('some') as V | undefined
      return some === undefined ? null : { some }
    },
  }
  return mergeType<Optional<V>, View | null, OptionDraft<Draft>>(
    {
      name: `option<${type.name}>`,
      empty: null,
      merge: (lca, current, incoming) =>
        valueOf(mergeEntries(type, entriesOf(lca), entriesOf(current), entriesOf(incoming))),
      equals: (a, b) => a === b || (a !== null && b !== null && type.equals(a.some, b.some)),
      view: (value) => value && type.view(value.some),
      toJson: (value, form) => value && { some: type.toJson(value.some, form) },
      fromJson(json) {
        if (json === null) return null
        const fields = fieldsOf(json, 'an option')
        if (fields.size !== 1 || !fields.has('some')) throw invalid('an option is null or { some }')
        return { some: within('some', () => type.fromJson(fields.get('some'))) }
      },
      edit(value, stamps) {
        const editor = new MapEditor(type, entriesOf(value), stamps)
        return {
          draft: {
            get isThere() {
              return editor.draft.has('some')
            },
            get some() {
              return editor.draft.at('some')
            },
            clear: () => editor.draft.delete('some'),
          },
          result: () => valueOf(editor.result()),
        }
      },
    },
    { container },
  )
}

/**
 * Takes the changes that lead from `lca` to `incoming`, and applies them to `current`. Entries that `incoming` has not
 * changed are not visited.
 */
function mergeEntries<V>(type: MergeType<V>, lca: Entries<V>, current: Entries<V>, incoming: Entries<V>): Entries<V> {
  if (isLegacy()) return mergeAllEntries(type, lca, current, incoming)
  const changes = new Map<string, V | undefined>()
  SortedMap.from(lca).compare(SortedMap.from(incoming), (key, before, after) => {
    const present = current.get(key)
    if (after === undefined) changes.set(key, undefined)
    else if (present !== undefined)
      changes.set(
        key,
        within(key, () => type.merge(before === undefined ? type.empty : before, present, after)),
      )
    else if (before === undefined) changes.set(key, after)
  })
  return SortedMap.from(current).with(changes)
}

/**
 * The merge of vkv/4 to vkv/6. It visits every entry in the order of a JavaScript object, where
 * integer keys come first, and that order decides which of several conflicts is reported.
 */
function mergeAllEntries<V>(
  type: MergeType<V>,
  lca: Entries<V>,
  current: Entries<V>,
  incoming: Entries<V>,
): Entries<V> {
  const merged = new Map<string, V>()
  for (const [key, value] of Object.entries(Object.fromEntries(current))) {
    if (!incoming.has(key) && lca.has(key)) continue
    const [before, after] = [lca, incoming].map((entries) => (entries.has(key) ? entries.get(key)! : type.empty))
    merged.set(
      key,
      within(key, () => type.merge(before!, value, after!)),
    )
  }
  for (const [key, value] of incoming) if (!current.has(key) && !lca.has(key)) merged.set(key, value)
  return SortedMap.from(merged)
}

function mapToObject<V, T>(entries: Entries<V>, convert: (value: V) => T): { readonly [key: string]: T } {
  const converted: [string, T][] = []
  SortedMap.from(entries).forEach((value, key) => converted.push([key, convert(value)]))
  return Object.fromEntries(converted)
}

/** Throws for a key that has no UTF-8 encoding. */
export function checkedKey(key: string): string {
  if (!key.isWellFormed()) throw invalid(MESSAGES.loneSurrogateInKey())
  return key
}

class MapEditor<V, Draft> implements Editing<Entries<V>, MapDraft<Draft>> {
  readonly draft: MapDraft<Draft>
  readonly #before: SortedMap<V>
  /** The keys that the edit has touched. The value is undefined for a deleted key. */
  readonly #touched = new Map<string, Editing<V, Draft> | undefined>()

  constructor(type: MergeType<V, unknown, Draft>, entries: Entries<V>, stamps: Stamps) {
    const before = (this.#before = SortedMap.from(entries))
    const touched = this.#touched
    this.draft = {
      get keys() {
        const changes = new Map([...touched].map(([key, editing]) => [key, editing && type.empty]))
        return [...before.with(changes).keys()]
      },
      // Convert the key to a string, because JavaScript callers may pass a number, as they would to an object.
      has(given) {
        const key = String(given)
        return touched.has(key) ? touched.get(key) !== undefined : before.has(key)
      },
      at(given) {
        const key = String(given)
        let editing = touched.get(key)
        if (editing === undefined) {
          const value = touched.has(checkedKey(key)) ? undefined : before.get(key)
          editing = type.edit(value === undefined ? type.empty : value, stamps)
          touched.set(key, editing)
        }
        return editing.draft
      },
      delete: (key) => void touched.set(String(key), undefined),
    }
  }

  result(): Entries<V> {
    const changes = new Map<string, V | undefined>()
    this.#touched.forEach((editing, key) => changes.set(key, editing?.result()))
    return this.#before.with(changes)
  }
}
