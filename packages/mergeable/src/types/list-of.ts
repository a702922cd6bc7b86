// A list of mergeable values. Each element has an id; the ids merge as a list, and the values with
// the same id merge by their type.
import { invalid, within } from '../errors.js'
import { arrayOf, type Editing, fieldsOf, mergeType, type MergeType, type Stamps, storedText } from '../merge-type.js'
import type { ChangeSize } from '../structure/patch.js'
import type { Container, Step } from '../structure/traits.js'
import { mergeSequences, positionsOf } from './sequence.js'

/** An element with the id that it keeps when it moves. */
export interface Identified<V> {
  readonly id: string
  readonly value: V
}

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

type Items<V> = readonly Identified<V>[]

/** A list whose elements merge as `type`. */
export function listOf<V, View, Draft>(
  type: MergeType<V, View, Draft>,
): MergeType<Items<V>, ListOfView<View>, ListOfDraft<Draft>> {
  const textOfItem = itemTexts(type)
  return mergeType<Items<V>, ListOfView<View>, ListOfDraft<Draft>>(
    {
      name: `listOf<${type.name}>`,
      empty: [],
      merge(lca, current, incoming) {
        const ids = mergeSequences(idsOf(lca), idsOf(current), idsOf(incoming)) as readonly string[]
        const three = [lca, current, incoming].map(valuesOf)
        return ids.map((id) => {
          const [l, c, i] = three.map((values) => values.get(id) ?? type.empty)
          return { id, value: within(id, () => type.merge(l!, c!, i!)) }
        })
      },
      equals: (a, b) =>
        a === b ||
        (a.length === b.length &&
          a.every((item, i) => item === b[i] || (item.id === b[i]!.id && type.equals(item.value, b[i]!.value)))),
      view(items) {
        const views = items.map(({ value }) => type.view(value))
        return Object.defineProperty(views, 'ids', { value: idsOf(items) })
      },
      toJson: (items, form) => items.map(({ id, value }) => ({ id, value: type.toJson(value, form) })),
      fromJson(json) {
        const items = arrayOf(json, 'a listOf').map((each, i) =>
          within(i, () => {
            const fields = fieldsOf(each, 'an element')
            const id = fields.get('id')
            if (fields.size !== 2 || typeof id !== 'string' || !fields.has('value'))
              throw invalid('an element has an id and a value')
            return { id, value: within('value', () => type.fromJson(fields.get('value'))) }
          }),
        )
        positionsOf(idsOf(items))
        return items
      },
      edit: (items, stamps) => new ListOfEditor(type, items, stamps),
    },
    {
      container: containerOf(type),
      order: idsOf,
      text: (items) => `[${items.map(textOfItem).join(',')}]`,
      measure: (before, after) => measureItems(before, after, textOfItem),
    },
  )
}

/** Returns the stored text of an element. Elements are immutable, so an edit needs the text of only those that it changes. */
function itemTexts<V>(type: MergeType<V>): (item: Identified<V>) => string {
  const texts = new WeakMap<Identified<V>, string>()
  return (item) => {
    let text = texts.get(item)
    if (text === undefined)
      texts.set(item, (text = `{"id":${JSON.stringify(item.id)},"value":${storedText(type, item.value)}}`))
    return text
  }
}

/** Measures the elements between the start and the end that two lists share. */
function measureItems<V>(before: Items<V>, after: Items<V>, textOfItem: (item: Identified<V>) => string): ChangeSize {
  const shorter = Math.min(before.length, after.length)
  let [start, end] = [0, 0]
  while (start < shorter && before[start] === after[start]) start++
  while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end++
  // Each element is followed by a comma or a bracket. An empty list has that bracket too.
  const charsOf = (items: Items<V>): number =>
    items
      .slice(start, items.length - end)
      .reduce((sum, item) => sum + textOfItem(item).length + 1, items.length === 0 ? 1 : 0)
  return { removed: charsOf(before), added: charsOf(after) }
}

function idsOf(items: Items<unknown>): readonly string[] {
  return items.map(({ id }) => id)
}

const indexes = new WeakMap<Items<unknown>, ReadonlyMap<Step, unknown>>()

/** The values by id. The index is cached, because lists are immutable. */
function valuesOf<V>(items: Items<V>): ReadonlyMap<Step, V> {
  let index = indexes.get(items)
  if (index === undefined) indexes.set(items, (index = new Map(items.map(({ id, value }) => [id, value]))))
  return index as ReadonlyMap<Step, V>
}

function containerOf<V>(type: MergeType<V>): Container<Items<V>> {
  return {
    kind: 'listOf',
    types: [type],
    typeAt: () => type,
    get: (items, id) => valuesOf(items).get(id),
    steps: idsOf,
    compare(a, b, visit) {
      if (a === b) return
      const [inA, inB] = [valuesOf(a), valuesOf(b)]
      for (const { id, value } of a) if (value !== inB.get(id)) visit(id, value, inB.get(id))
      for (const { id, value } of b) if (!inA.has(id)) visit(id, undefined, value)
    },
    with: (items, changes) =>
      [...new Map([...valuesOf(items), ...changes])]
        .filter(([, value]) => value !== undefined)
        .map(([id, value]) => ({ id: id as string, value: value as V })),
  }
}

class ListOfEditor<V, Draft> implements Editing<Items<V>, ListOfDraft<Draft>> {
  readonly draft: ListOfDraft<Draft>
  readonly #type: MergeType<V, unknown, Draft>
  readonly #stamps: Stamps
  readonly #editings = new Map<string, Editing<V, Draft>>()
  /** The elements in their present order, with the values that they had before this edit. */
  #items: Items<V>
  /** The same array as `#items`, while nobody else has it, so that many insertions need not copy it each time. */
  #own: Identified<V>[] | undefined
  #ids: readonly string[] | undefined

  constructor(type: MergeType<V, unknown, Draft>, items: Items<V>, stamps: Stamps) {
    this.#type = type
    this.#stamps = stamps
    this.#items = items
    const ids = (): readonly string[] => (this.#ids ??= idsOf(this.#items))
    this.draft = {
      get ids() {
        return ids()
      },
      insert: (change, at = this.#items.length) => this.#insert(change, at),
      at: (id) => this.#editingOf(id).draft,
      delete: (id) => {
        this.#editings.delete(id)
        this.#set(this.#items.filter((item) => item.id !== id))
      },
      move: (id, at) => {
        const moved = this.#find(id)
        this.#place(
          this.#items.filter((item) => item !== moved),
          moved,
          at,
        )
      },
    }
  }

  result(): Items<V> {
    this.#own = undefined
    if (this.#editings.size === 0) return this.#items
    return this.#items.map((item) => {
      const editing = this.#editings.get(item.id)
      return editing === undefined ? item : { id: item.id, value: editing.result() }
    })
  }

  #insert(change: (draft: Draft) => void, at: number): string {
    const id = this.#stamps.migration?.elementId() ?? this.#stamps.fresh()
    const editing = this.#type.edit(this.#type.empty, this.#stamps)
    change(editing.draft)
    this.#place(this.#items, { id, value: this.#type.empty }, at)
    this.#editings.set(id, editing)
    return id
  }

  #editingOf(id: string): Editing<V, Draft> {
    let editing = this.#editings.get(id)
    if (editing === undefined) this.#editings.set(id, (editing = this.#type.edit(this.#find(id).value, this.#stamps)))
    return editing
  }

  #find(id: string): Identified<V> {
    const found = this.#items.find((item) => item.id === id)
    if (found === undefined) throw invalid(`the list has no element with the id ${id}`)
    return found
  }

  #place(items: Items<V>, item: Identified<V>, at: number): void {
    if (!Number.isInteger(at) || at < 0 || at > items.length)
      throw invalid(`position ${at} is not between 0 and ${items.length}`)
    const own = items === this.#own ? this.#own : [...items]
    own.splice(at, 0, item)
    this.#set((this.#own = own))
  }

  #set(items: Items<V>): void {
    this.#items = items
    this.#ids = undefined
  }
}
