// A list of mergeable values. Each element has an id; the ids merge as a list, and the values with
// the same id merge by their type.
import { invalid, within } from '../errors.js'
import { arrayOf, type Editing, fieldsOf, mergeType, type MergeType, type Stamps } from '../merge-type.js'
import { isLegacy } from '../replay/legacy-rules.js'
import { type Chunked, type Container, isBuiltIn, traitsOf } from '../structure/traits.js'
import { finderIn, type Identified, Ids, idsOf, Item, type Items, withIds } from './list-items.js'
import { mergeSequences, positionsOf } from './sequence.js'
import { chunkedItems, isReusable, measureItems, textOfItems } from './stored-items.js'

/** Edits a list of mergeable values. */
export interface ListOfDraft<Draft> {
  readonly ids: readonly string[]
  /** Creates an element at position `at` (by default at the end), applies `change` to it, and returns its id. */
  insert(change: (draft: Draft) => void, at?: number): string
  /** Returns the draft of the element with this id. */
  at(id: string): Draft
  delete(id: string): void
  move(id: string, at: number): void
}

/** The view of a `listOf`: an array of the views of its elements. */
export type ListOfView<View> = readonly View[] & {
  /**
   * The id of each element, in the same order. An element keeps its id through edits and moves, so a page can key its
   * rows by it. Every view has this property; it is optional so that a plain array has this type too. It is not
   * enumerable, so JSON and comparisons ignore it.
   */
  readonly ids?: readonly string[]
}

/** A list whose elements merge as `type`. */
export function listOf<V, View, Draft>(
  type: MergeType<V, View, Draft>,
): MergeType<Items<V>, ListOfView<View>, ListOfDraft<Draft>> {
  const fromJson = (json: unknown): Items<V> => (isReusable(json) ? (json as Items<V>) : itemsFrom(type, json))
  return mergeType<Items<V>, ListOfView<View>, ListOfDraft<Draft>>(
    {
      name: `listOf<${type.name}>`,
      empty: [],
      merge: (lca, current, incoming) => mergeItems(type, lca, current, incoming),
      equals(a, b) {
        if (a === b || a.length !== b.length) return a === b
        for (let i = 0; i < a.length; i++)
          if (a[i] !== b[i] && !(a[i]!.id === b[i]!.id && type.equals(a[i]!.value, b[i]!.value))) return false
        return true
      },
      view(items) {
        const views = items.map(({ value }) => type.view(value))
        return Object.defineProperty(views, 'ids', { value: items.map(({ id }) => id) })
      },
      toJson: (items, form) => items.map(({ id, value }) => ({ id, value: type.toJson(value, form) })),
      fromJson,
      edit: (items, stamps) => new ListOfEditor(type, items, stamps),
    },
    {
      container: containerOf(type),
      order: (items) => idsOf(items).list,
      text: (items) => textOfItems(type, items),
      // A store keeps the elements parsed between merges, which is safe only if no custom code can change them.
      ...(isWhollyBuiltIn(type)
        ? { chunked: chunkedItems(type, fromJson) as Chunked<Items<V>> }
        : { measure: (before, after) => measureItems(type, before, after) }),
    },
  )
}

function isWhollyBuiltIn(type: MergeType): boolean {
  return isBuiltIn(type) && (traitsOf(type).container?.types.every(isWhollyBuiltIn) ?? true)
}

function itemsFrom<V>(type: MergeType<V>, json: unknown): Items<V> {
  const items = arrayOf(json, 'a listOf').map((each, i) =>
    within(i, () => {
      const fields = fieldsOf(each, 'an element')
      const id = fields.get('id')
      if (fields.size !== 2 || typeof id !== 'string' || !fields.has('value'))
        throw invalid('an element has an id and a value')
      return new Item(
        id,
        within('value', () => type.fromJson(fields.get('value'))),
      )
    }),
  )
  positionsOf(idsOf(items).list)
  return items
}

function mergeItems<V>(type: MergeType<V>, lca: Items<V>, current: Items<V>, incoming: Items<V>): Items<V> {
  const ids = mergeIds(idsOf(lca), idsOf(current), idsOf(incoming))
  const [inLca, inCurrent, inIncoming] = [itemFinder(lca), itemFinder(current), itemFinder(incoming)]
  const valueOf = (item: Identified<V> | undefined): V => item?.value ?? type.empty
  const merged = ids.list.map((id) => {
    const [theirs, mine] = [inCurrent(id), inIncoming(id)]
    const value = within(id, () => type.merge(valueOf(inLca(id)), valueOf(theirs), valueOf(mine)))
    if (theirs !== undefined && value === theirs.value) return theirs
    return mine !== undefined && value === mine.value ? mine : new Item(id, value)
  })
  return withIds(merged, ids)
}

function mergeIds(lca: Ids, current: Ids, incoming: Ids): Ids {
  // Under the legacy rules, even the moves of one side count against the limits of a merge.
  if (!isLegacy() && lca.equals(current)) return incoming
  if (!isLegacy() && lca.equals(incoming)) return current
  return new Ids(mergeSequences(lca.list, current.list, incoming.list) as readonly string[])
}

/** Like `finderIn`, but finds the element itself. */
function itemFinder<V>(items: Items<V>): (id: string) => Identified<V> | undefined {
  const find = finderIn(items)
  return (id) => {
    const at = find(id)
    return at < 0 ? undefined : items[at]
  }
}

function containerOf<V>(type: MergeType<V>): Container<Items<V>> {
  return {
    kind: 'listOf',
    types: [type],
    typeAt: () => type,
    get: (items, id) => itemFinder(items)(id as string)?.value,
    steps: (items) => idsOf(items).list,
    compare(a, b, visit) {
      if (a === b) return
      const [inA, inB] = [itemFinder(a), itemFinder(b)]
      for (const { id, value } of a) {
        const other = inB(id)?.value
        if (value !== other) visit(id, value, other)
      }
      for (const { id, value } of b) if (inA(id) === undefined) visit(id, undefined, value)
    },
    with(items, changes) {
      const byId = new Map(items.map((item) => [item.id, item]))
      for (const [id, value] of changes as ReadonlyMap<string, V | undefined>)
        if (value === undefined) byId.delete(id)
        else byId.set(id, new Item(id, value))
      return [...byId.values()]
    },
  }
}

class ListOfEditor<V, Draft> implements Editing<Items<V>, ListOfDraft<Draft>> {
  readonly draft: ListOfDraft<Draft>
  readonly #type: MergeType<V, unknown, Draft>
  readonly #stamps: Stamps
  readonly #editings = new Map<string, Editing<V, Draft>>()
  /** The elements in their present order, with the values that they had before this edit. */
  #items: Items<V>
  #ids: Ids
  /** True while nobody else has `#items` and `#ids.list`, so that many changes need not copy them each time. */
  #isOwn = false
  /** The application's copy of the ids. */
  #shownIds: readonly string[] | undefined

  constructor(type: MergeType<V, unknown, Draft>, items: Items<V>, stamps: Stamps) {
    this.#type = type
    this.#stamps = stamps
    this.#items = items
    this.#ids = idsOf(items)
    const ids = (): readonly string[] => (this.#shownIds ??= this.#ids.list.slice())
    this.draft = {
      get ids() {
        return ids()
      },
      insert: (change, at = this.#items.length) => this.#insert(change, at),
      at: (id) => this.#editingOf(id).draft,
      delete: (id) => {
        const at = this.#ids.positionOf(id)
        this.#editings.delete(id)
        if (at >= 0) this.#splice(at, 1)
      },
      move: (id, to) => {
        const from = this.#positionOf(id)
        checkPosition(to, this.#items.length - 1)
        const moved = this.#items[from]!
        this.#splice(from, 1)
        this.#splice(to, 0, moved)
      },
    }
  }

  result(): Items<V> {
    this.#isOwn = false
    let items: Identified<V>[] | undefined
    for (const [id, editing] of this.#editings) {
      const [at, value] = [this.#ids.positionOf(id), editing.result()]
      if (value !== this.#items[at]!.value) (items ??= this.#items.slice())[at] = new Item(id, value)
    }
    return withIds(items ?? this.#items, this.#ids)
  }

  #insert(change: (draft: Draft) => void, at: number): string {
    const id = this.#stamps.migration?.elementId() ?? this.#stamps.fresh()
    const editing = this.#type.edit(this.#type.empty, this.#stamps)
    change(editing.draft)
    checkPosition(at, this.#items.length)
    this.#splice(at, 0, new Item(id, this.#type.empty))
    this.#editings.set(id, editing)
    return id
  }

  #editingOf(id: string): Editing<V, Draft> {
    let editing = this.#editings.get(id)
    if (editing === undefined)
      this.#editings.set(id, (editing = this.#type.edit(this.#items[this.#positionOf(id)]!.value, this.#stamps)))
    return editing
  }

  #positionOf(id: string): number {
    const at = this.#ids.positionOf(id)
    if (at < 0) throw invalid(`the list has no element with the id ${id}`)
    return at
  }

  #splice(at: number, count: number, ...added: Items<V>): void {
    const items = this.#isOwn ? (this.#items as Identified<V>[]) : this.#items.slice()
    const ids = this.#isOwn ? (this.#ids.list as string[]) : this.#ids.list.slice()
    items.splice(at, count, ...added)
    ids.splice(at, count, ...added.map(({ id }) => id))
    this.#items = items
    this.#ids = new Ids(ids)
    this.#isOwn = true
    this.#shownIds = undefined
  }
}

function checkPosition(at: number, last: number): void {
  if (!Number.isInteger(at) || at < 0 || at > last) throw invalid(`position ${at} is not between 0 and ${last}`)
}
