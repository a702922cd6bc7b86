// A list of mergeable values. Each element has an id; the ids merge as a list, and the values with
// the same id merge by their type.
import { invalid, within } from '../errors.ts'
import { arrayOf, type Editing, fieldsOf, mergeType, type MergeType, type Stamps } from '../merge-type.ts'
import { isLegacy } from '../replay/legacy-rules.ts'
import { type Chunked, type Container, isBuiltIn, traitsOf } from '../structure/traits.ts'
import { arrayOfItems, type Identified, Item, type ItemList, type Items, listOfItems } from './list-items.ts'
import { mergeSequences, positionsOf } from './sequence.ts'
import { chunkedItems, isReusable, measureItems, textOfItems } from './stored-items.ts'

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
): MergeType<readonly Identified<V>[], ListOfView<View>, ListOfDraft<Draft>> {
  const fromJson = (json: unknown): Items<V> => (isReusable(json) ? (json as Items<V>) : itemsFrom(type, json))
  return mergeType<Items<V>, ListOfView<View>, ListOfDraft<Draft>>(
    {
      name: `listOf<${type.name}>`,
      empty: [],
      merge: (lca, current, incoming) =>
        mergeItems(type, listOfItems(lca), listOfItems(current), listOfItems(incoming)),
      equals: (a, b) => a === b || listOfItems(a).equals(listOfItems(b), (x, y) => type.equals(x, y)),
      view(items) {
        const list = listOfItems(items)
        return Object.defineProperty(
          list.items().map(({ value }) => type.view(value)),
          'ids',
          { value: list.ids() },
        )
      },
      toJson: (items, form) =>
        listOfItems(items)
          .items()
          .map(({ id, value }) => ({ id, value: type.toJson(value, form) })),
      fromJson,
      edit: (items, stamps) => new ListOfEditor(type, items, stamps),
    },
    {
      container: containerOf(type),
      order: (items) => listOfItems(items).ids(),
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
  positionsOf(items.map(({ id }) => id))
  return items
}

function mergeItems<V>(type: MergeType<V>, lca: ItemList<V>, current: ItemList<V>, incoming: ItemList<V>): Items<V> {
  const [inLca, inCurrent, inIncoming] = [lca.finder(), current.finder(), incoming.finder()]
  const valueOf = (item: Identified<V> | undefined): V => item?.value ?? type.empty
  return mergeIds(lca, current, incoming).map((id) => {
    const [theirs, mine] = [inCurrent(id), inIncoming(id)]
    const value = within(id, () => type.merge(valueOf(inLca(id)), valueOf(theirs), valueOf(mine)))
    if (theirs !== undefined && value === theirs.value) return theirs
    return mine !== undefined && value === mine.value ? mine : new Item(id, value)
  })
}

function mergeIds(lca: ItemList, current: ItemList, incoming: ItemList): readonly string[] {
  // Under the legacy rules, even the moves of one side count against the limits of a merge.
  if (!isLegacy() && lca.equals(current, () => true)) return incoming.ids()
  if (!isLegacy() && lca.equals(incoming, () => true)) return current.ids()
  return mergeSequences(lca.ids(), current.ids(), incoming.ids()) as readonly string[]
}

function containerOf<V>(type: MergeType<V>): Container<Items<V>> {
  return {
    kind: 'listOf',
    types: [type],
    typeAt: () => type,
    get: (items, id) => listOfItems(items).finder()(id as string)?.value,
    steps: (items) => listOfItems(items).ids(),
    compare(a, b, visit) {
      if (a === b) return
      const [inA, inB] = [listOfItems(a), listOfItems(b)]
      inA.pairWith(inB, ({ id, value }, at) => {
        const other = at < 0 ? undefined : inB.at(at).value
        if (value !== other) visit(id, value, other)
      })
      inB.pairWith(inA, ({ id, value }, at) => at < 0 && visit(id, undefined, value))
    },
    with(items, changes) {
      const byId = new Map(
        listOfItems(items)
          .items()
          .map((item) => [item.id, item]),
      )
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
  readonly #before: Items<V>
  /** The elements in their present order, with the values that they had before this edit. */
  #list: ItemList<V>
  #ids: readonly string[] | undefined

  constructor(type: MergeType<V, unknown, Draft>, items: Items<V>, stamps: Stamps) {
    this.#type = type
    this.#stamps = stamps
    this.#before = items
    this.#list = listOfItems(items)
    const ids = (): readonly string[] => (this.#ids ??= this.#list.ids())
    this.draft = {
      get ids() {
        return ids()
      },
      insert: (change, at = this.#list.length) => this.#insert(change, at),
      at: (id) => this.#editingOf(id).draft,
      delete: (id) => {
        const at = this.#list.positionOf(id)
        this.#editings.delete(id)
        if (at >= 0) this.#set(this.#list.spliced(at, 1))
      },
      move: (id, to) => {
        const from = this.#positionOf(id)
        this.#place(this.#list.spliced(from, 1), this.#list.at(from), to)
      },
    }
  }

  result(): Items<V> {
    let list = this.#list
    let next = 0
    for (const [id, editing] of this.#editings) {
      const [at, value] = [list.positionOf(id, next), editing.result()]
      if (value !== list.at(at).value) list = list.spliced(at, 1, new Item(id, value))
      next = at + 1
    }
    return list === listOfItems(this.#before) ? this.#before : arrayOfItems(list)
  }

  #insert(change: (draft: Draft) => void, at: number): string {
    const id = this.#stamps.migration?.elementId() ?? this.#stamps.fresh()
    const editing = this.#type.edit(this.#type.empty, this.#stamps)
    change(editing.draft)
    this.#place(this.#list, new Item(id, this.#type.empty), at)
    this.#editings.set(id, editing)
    return id
  }

  #editingOf(id: string): Editing<V, Draft> {
    let editing = this.#editings.get(id)
    if (editing === undefined)
      this.#editings.set(id, (editing = this.#type.edit(this.#list.at(this.#positionOf(id)).value, this.#stamps)))
    return editing
  }

  #positionOf(id: string): number {
    const at = this.#list.positionOf(id)
    if (at < 0) throw invalid(`the list has no element with the id ${id}`)
    return at
  }

  #place(list: ItemList<V>, item: Identified<V>, at: number): void {
    if (!Number.isInteger(at) || at < 0 || at > list.length)
      throw invalid(`position ${at} is not between 0 and ${list.length}`)
    this.#set(list.spliced(at, 0, item))
  }

  #set(list: ItemList<V>): void {
    this.#list = list
    this.#ids = undefined
  }
}
