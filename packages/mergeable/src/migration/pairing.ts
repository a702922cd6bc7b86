// Recognises the elements of one list in another list when their ids cannot be compared. That is so if two devices have
// reached a type by different chains of migrations, or if an element has no origin from which its id could be made.
import type { Json } from '../elements/element.ts'
import { textOf } from '../elements/order.ts'
import type { MergeType } from '../merge-type.ts'
import { type Step, traitsOf } from '../structure/traits.ts'
import type { Identified } from '../types/list-items.ts'
import { contentOf, withoutMembers } from './collections.ts'
import { BY_CONTENT, BY_EDIT, hashOf, parseId, type Renaming } from './element-ids.ts'

/** An element of a list, with the descriptions by which it is recognised. */
export class Described {
  readonly id: string
  readonly text: string
  readonly #type: MergeType
  readonly #value: unknown
  readonly #content: Json

  constructor(type: MergeType, { id, value }: Identified<unknown>) {
    this.id = id
    this.#type = type
    this.#value = value
    this.#content = contentOf(type, value)
    this.text = textOf(this.#content)
  }

  /** The content without the members of nested collections. */
  get ownContent(): Json {
    return contentOf(this.#type, withoutMembers(this.#type, this.#value))
  }

  /** The strings in the content, each with its field. Numbers and flags are too often equal by chance. */
  strings(isOwn = false): readonly (readonly [field: string, text: string])[] {
    const visit = (json: Json, field: string): [string, string][] => {
      if (typeof json === 'string') return json === '' ? [] : [[field, json]]
      if (typeof json !== 'object' || json === null) return []
      return Object.entries(json).flatMap(([name, each]) =>
        visit(each, Array.isArray(json) ? field : `${field}.${name}`),
      )
    }
    return visit(isOwn ? this.ownContent : this.#content, '')
  }
}

/** Pairs the elements of two lists in several passes. Each pass leaves the pairs of earlier passes alone. */
export class Pairing<T extends Described> {
  /** Maps elements of the left list to elements of the right list. */
  readonly pairs = new Map<T, T>()
  readonly #taken = new Set<T>()
  readonly #left: readonly T[]
  readonly #right: readonly T[]
  #mayPair: (a: T, b: T) => boolean

  constructor(left: readonly T[], right: readonly T[], mayPair: (a: T, b: T) => boolean = () => true) {
    this.#left = left
    this.#right = right
    this.#mayPair = mayPair
  }

  /** Adds a condition for the pairs of all later passes. */
  restricted(mayPair: (a: T, b: T) => boolean): this {
    const earlier = this.#mayPair
    this.#mayPair = (a, b) => earlier(a, b) && mayPair(a, b)
    return this
  }

  /** Pairs elements with equal keys. Several elements with the same key are paired in their order. */
  byKey(keyOf: (element: T) => string): this {
    if (this.#isDone) return this
    const free = this.#right.filter((each) => !this.#taken.has(each))
    const groups = groupedBy(free.reverse(), (each) => [keyOf(each)])
    for (const a of this.#left) {
      const group = this.pairs.has(a) ? [] : (groups.get(keyOf(a)) ?? [])
      const at = group.findLastIndex((b) => this.#mayPair(a, b))
      if (at >= 0) this.#add(a, group.splice(at, 1)[0]!)
    }
    return this
  }

  /** Pairs two elements that share a feature which no other element of either list has. */
  byFeature(
    ofLeft: (element: T) => readonly string[],
    ofRight: (element: T) => readonly string[],
    isConfirmed: (a: T, b: T) => boolean = () => true,
  ): this {
    if (this.#isDone) return this
    const inRight = groupedBy(this.#right, ofRight)
    for (const [feature, [a, ...others]] of groupedBy(this.#left, ofLeft)) {
      const [b, ...rivals] = inRight.get(feature) ?? []
      if (b === undefined || others.length + rivals.length > 0 || this.pairs.has(a!) || this.#taken.has(b)) continue
      if (this.#mayPair(a!, b) && isConfirmed(a!, b)) this.#add(a!, b)
    }
    return this
  }

  /** Pairs an element with one that has most of its strings, among them one that is unique. */
  bySimilarity(): this {
    for (const isOwn of [true, false]) {
      const featuresOf = (element: T) => element.strings(isOwn).map((each) => JSON.stringify(each))
      this.byFeature(featuresOf, featuresOf, (a, b) => {
        const [mine, theirs] = [featuresOf(a), new Set(featuresOf(b))]
        return 2 * mine.filter((each) => theirs.has(each)).length > mine.length
      })
    }
    return this
  }

  get #isDone(): boolean {
    return this.pairs.size === Math.min(this.#left.length, this.#right.length)
  }

  #add(a: T, b: T): void {
    this.pairs.set(a, b)
    this.#taken.add(b)
  }
}

export function groupedBy<T, K>(elements: readonly T[], keysOf: (element: T) => readonly K[]): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const element of elements) {
    for (const key of new Set(keysOf(element))) {
      if (groups.has(key)) groups.get(key)!.push(element)
      else groups.set(key, [element])
    }
  }
  return groups
}

/** Whether two different ids can stand for one element. They cannot if they were made from its origin in the same way. */
export function mayBeAliases(a: string, b: string): boolean {
  const { scheme } = parseId(a)
  return scheme === BY_CONTENT || scheme !== parseId(b).scheme
}

/**
 * Finds the renaming that gives the elements of `value` the ids that they have in `reference`. `isEdit` says that `value`
 * is an edit of `reference`, so that an element which an edit has inserted is known to be new.
 */
export function renamingTo(type: MergeType, reference: unknown, value: unknown, isEdit: boolean): Renaming {
  const renaming = new Map<Step, { id: string | undefined; inner: Renaming }>()
  const { container } = traitsOf(type)
  if (container === undefined || reference === value) return renaming
  const ids =
    container.kind === 'listOf' ? aliasesOf(container.types[0]!, value as never, reference as never, isEdit) : undefined
  container.compare(reference, value, (step, _, child) => {
    const id = ids?.get(step)
    const other = container.get(reference, id ?? step)
    if (child === undefined || other === undefined) return
    const inner = renamingTo(container.typeAt(step)!, other, child, isEdit)
    if (id !== undefined || inner.size > 0) renaming.set(step, { id, inner })
  })
  return renaming
}

type Items = readonly Identified<unknown>[]

function aliasesOf(type: MergeType, mine: Items, theirs: Items, isEdit: boolean): ReadonlyMap<Step, string> {
  const [myIds, theirIds] = [new Set(mine.map(({ id }) => id)), new Set(theirs.map(({ id }) => id))]
  if (mine.every(({ id }) => theirIds.has(id)) || theirs.every(({ id }) => myIds.has(id))) return new Map()
  // If a list has other ids of an id's scheme, the element was probably removed from it, and only its key can prove otherwise.
  const [mySchemes, theirSchemes] = [mine, theirs].map((items) => new Set(items.map(({ id }) => parseId(id).scheme)))
  const mayPairByContent = (a: Described, b: Described): boolean => {
    const [x, y] = [parseId(a.id).scheme, parseId(b.id).scheme]
    if (x === BY_CONTENT || y === BY_CONTENT) return true
    return (x === BY_EDIT || !theirSchemes!.has(x)) && (y === BY_EDIT || !mySchemes!.has(y))
  }
  const described = (items: Items) => items.map((item) => new Described(type, item))
  const keyOf = ({ id }: Described) => [parseId(id).key]
  // The key from which one device has made an id is often part of the element on the other device.
  const possibleKeysOf = (each: Described) =>
    [each.id, each.text, ...each.strings(true).map(([, text]) => text)].map(hashOf)
  const { pairs } = new Pairing(
    described(mine),
    described(theirs),
    (a, b) =>
      !theirIds.has(a.id) &&
      !myIds.has(b.id) &&
      mayBeAliases(a.id, b.id) &&
      !(isEdit && parseId(a.id).scheme === BY_EDIT),
  )
    .byFeature(keyOf, keyOf)
    .byFeature(keyOf, possibleKeysOf)
    .byFeature(possibleKeysOf, keyOf)
    .restricted(mayPairByContent)
    .byKey(({ text }) => text)
    .bySimilarity()
  return new Map([...pairs].map(([a, b]) => [a.id, b.id]))
}
