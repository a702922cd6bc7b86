// Types whose whole state is one relation: a sorted array of elements that merges as a set.
import { diamond } from '../elements/diamond.ts'
import { type Element, elementFrom, jsonOf } from '../elements/element.ts'
import { compare, isSame, keyOf, sortedUnique } from '../elements/order.ts'
import { within } from '../errors.ts'
import { arrayOf, mergeType, type MergeType, type Stamps } from '../merge-type.ts'
import type { Traits } from '../structure/traits.ts'
import { ElementBuffer } from './element-buffer.ts'

/** A sorted array without duplicates. */
export type Relation = readonly Element[]

interface RelationOptions<View, Draft> {
  readonly name: string
  readonly view: (value: Relation) => View
  /** Throws for an element that is not valid in this relation. */
  readonly check?: (element: Element) => void
  readonly losses?: Traits<Relation>['losses']
  readonly draft: (relation: RelationEditor, stamps: Stamps) => Draft
}

/** A relation that is being edited. */
export class RelationEditor {
  readonly #elements: ElementBuffer
  readonly #check: (element: Element) => void

  constructor(value: Relation, check: (element: Element) => void) {
    this.#elements = new ElementBuffer(value)
    this.#check = check
  }

  /** The present elements, sorted. */
  get now(): Relation {
    return this.#elements.now
  }

  has(element: Element): boolean {
    return this.#find(element).found
  }

  add(element: Element): void {
    this.#check(element)
    const { at, found } = this.#find(element)
    if (!found) this.#elements.insert(element, at)
  }

  delete(element: Element): void {
    const { at, found } = this.#find(element)
    if (found) this.#elements.take(at)
  }

  /** Removes and returns the smallest element. */
  takeFirst(): Element | undefined {
    return this.#elements.take(0)
  }

  removeWhere(is: (element: Element) => boolean): void {
    this.#elements.now = this.#elements.now.filter((element) => !is(element))
  }

  #find(element: Element): { at: number; found: boolean } {
    let low = 0
    let high = this.#elements.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compare(this.#elements.at(middle)!, element) < 0) low = middle + 1
      else high = middle
    }
    return { at: low, found: low < this.#elements.length && isSame(this.#elements.at(low)!, element) }
  }
}

export function relationType<View, Draft>({
  name,
  view,
  check = () => undefined,
  losses = () => undefined,
  draft,
}: RelationOptions<View, Draft>): MergeType<Relation, View, Draft> {
  return mergeType(
    {
      name,
      empty: [],
      merge: diamond,
      equals: sameElements,
      view,
      toJson: (value) => value.map(jsonOf),
      fromJson: (json) =>
        sortedUnique(
          arrayOf(json, `a ${name}`).map((each, i) =>
            within(i, () => {
              const element = elementFrom(each)
              check(element)
              return element
            }),
          ),
        ),
      edit(value, stamps) {
        const editor = new RelationEditor(value, check)
        return { draft: draft(editor, stamps), result: () => editor.now }
      },
    },
    { intersect: intersection, subtract: difference, losses },
  )
}

/** Returns the elements of `a` that `b` has too, in their order. */
export function intersection(a: readonly Element[], b: readonly Element[]): readonly Element[] {
  const inB = new Set(b.map(keyOf))
  return a.filter((element) => inB.has(keyOf(element)))
}

/** Returns the elements of `a` that `b` does not have, in their order. */
export function difference(a: readonly Element[], b: readonly Element[]): readonly Element[] {
  if (a.length === 0) return a
  const inB = new Set(b.map(keyOf))
  return a.filter((element) => !inB.has(keyOf(element)))
}

export function sameElements(a: Relation, b: Relation): boolean {
  return a === b || (a.length === b.length && a.every((element, i) => isSame(element, b[i]!)))
}
