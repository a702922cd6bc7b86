// Follows the objects of a typed value through the function of an update. A stored object may have hidden content: fields that
// the schema does not declare, or values that it reads as others. That content stays with the object if the function keeps,
// changes or spreads it, and never goes to another. Such an object therefore carries an enumerable symbol while the function runs.
import { ValueProblem, type ValuePath } from './invalid-value.ts'
import { remembered } from './remembered.ts'
import { differencesOf } from './same-value.ts'
import { dateOf } from './schema.ts'
import { fieldOf, isObject, isRecord, partAt } from './value-paths.ts'

const REBUILT =
  'the stored object has content that this view does not read, and a new object may stand for it; change the object in place or spread it, remove it in an update of its own, or replace the value with put'
const COPIED =
  'the stored object has content that this view does not read, and the update copies the object or merges it with another; build a new object from its fields instead'

/** Marks an object without hidden content, which would otherwise look like the replacement of a similar one. */
const KEPT = Symbol('stored object')

/** A stored object with hidden content. */
export interface Origin {
  readonly path: ValuePath
  /** The object as the view has read it, in JSON's types. */
  readonly before: object
}

/** Returns a value's JSON text. It is given only if the schema has codecs, which may reorder a list. */
type Print = ((value: unknown) => string) | undefined

export class Origins {
  /** The parsed JSON of the value that was read. */
  readonly before: unknown
  /** The value for the function. */
  readonly #marked: unknown
  readonly #print: Print
  readonly #bySymbol = new Map<symbol, Origin>()
  /** By their `before`. */
  readonly #origins = new Map<unknown, Origin>()
  /** The lists of `before` with hidden content in elements that cannot be followed, such as those that a codec puts in a Set. */
  readonly #unfollowed = new Set<unknown>()
  /** The parts of `before` that hold a field which is not stored, such as a default. */
  readonly #completed = new Set<unknown>()
  /** The marked objects in the function's result. */
  readonly #found: { readonly path: ValuePath; readonly object: object; readonly symbols: readonly symbol[] }[] = []
  /** The objects that were marked. The function may have kept one, even if it has thrown. */
  readonly #given: object[] = []
  #result: unknown

  /** `stored` was read as `present`, whose JSON is `before`. `stored` and `before` are parsed. */
  constructor(stored: unknown, before: unknown, present: unknown, print: Print) {
    this.before = before
    this.#print = print
    this.#findCompleted(stored, before)
    const isFollowed = aligned(present, before, print)
    for (const path of differencesOf(stored, before, { added: true })) {
      if (dateOf(partAt(stored, path))?.toJSON() === (partAt(before, path) ?? 0)) continue
      for (let own = path.slice(0, -1); path.length > 0; own = own.slice(0, -1)) {
        const part = partAt(before, own)
        if (Array.isArray(part)) this.#unfollowed.add(part)
        if (own.length === 0) break
        if (!isRecord(part) || !isFollowed(own)) continue
        this.#origins.set(part, { path: own, before: part })
        break
      }
    }
    let kinds: ReadonlySet<string> | undefined
    const isSimilar = ([path, part]: [ValuePath, object]): boolean => {
      if (this.#origins.has(part)) return true
      kinds ??= new Set(this.#origins.values().flatMap((origin) => kindsOf(origin.path, origin.before)))
      return isOfKind(kinds, path, part)
    }
    const similar = this.#origins.size === 0 ? [] : recordsIn(before).filter(isSimilar)
    const paths = similar.map(([path]) => path).filter(isFollowed)
    this.#marked = changedAt(present, paths, (object, path) => {
      const origin = this.#origins.get(partAt(before, path))
      const symbol = origin === undefined ? KEPT : Symbol('stored object')
      if (origin !== undefined) this.#bySymbol.set(symbol, origin)
      Reflect.set(object, symbol, true)
      this.#given.push(object)
    })
  }

  /** Runs the function, and returns its result without the marks. */
  run<T>(f: (value: unknown) => T): T {
    if (this.#given.length === 0) return f(this.#marked)
    const unmark = (object: object): void => {
      for (const symbol of this.#marksOf(object)) Reflect.deleteProperty(object, symbol)
    }
    try {
      const result = f(this.#marked)
      this.#find(result, [], new Set())
      // Only an object that is frozen or sealed must be replaced by a copy.
      const paths = this.#found
        .filter(({ object, symbols }) => !symbols.every((symbol) => Reflect.deleteProperty(object, symbol)))
        .map(({ path }) => path)
      return (this.#result = changedAt(result, paths, unmark)) as T
    } finally {
      for (const object of this.#given) unmark(object)
    }
  }

  /** Whether this part of `before` has hidden content that goes only where the object itself has gone. */
  isOrigin(part: unknown): boolean {
    return this.#origins.has(part)
  }

  isUnfollowed(list: unknown): boolean {
    return this.#unfollowed.has(list)
  }

  /** Returns the origins of the objects in `after`, the parsed JSON of the result. Throws a ValueProblem where it would have to guess. */
  in(after: unknown): ReadonlyMap<unknown, Origin> {
    const origins = new Map<unknown, Origin>()
    if (this.#origins.size === 0) return origins
    const isFollowed = aligned(this.#result, after, this.#print)
    const [old, heirs] = [new Set<unknown>(), new Map<Origin, object>()]
    for (const { path, object, symbols } of this.#found) {
      if (path.length === 0 || !isFollowed(path)) continue
      old.add(partAt(after, path))
      const [origin, other] = symbols.flatMap((symbol) => this.#bySymbol.get(symbol) ?? [])
      if (origin === undefined) continue
      if (symbols.includes(KEPT) || other !== undefined || (heirs.get(origin) ?? object) !== object)
        throw new ValueProblem(COPIED, origin.path, undefined)
      heirs.set(origin, object)
      origins.set(partAt(after, path), origin)
    }
    if (heirs.size === this.#origins.size) return origins
    const added = new Set(recordsIn(after).flatMap(([path, part]) => (old.has(part) ? [] : kindsOf(path, part))))
    for (const origin of this.#origins.values())
      if (!heirs.has(origin) && isOfKind(added, origin.path, origin.before))
        throw new ValueProblem(REBUILT, origin.path, undefined)
    return origins
  }

  /** Whether the schema has added a field to this part of `before`, at any depth. */
  isCompleted(part: unknown): boolean {
    return this.#completed.has(part)
  }

  #findCompleted(stored: unknown, before: unknown): boolean {
    if (!isObject(stored) || !isObject(before)) return false
    for (const [step, part] of partsIn(before))
      if (!Object.hasOwn(stored, step) || this.#findCompleted(stored[step], part)) this.#completed.add(before)
    return this.#completed.has(before)
  }

  #marksOf(object: object): symbol[] {
    return Object.getOwnPropertySymbols(object).filter((symbol) => symbol === KEPT || this.#bySymbol.has(symbol))
  }

  /** The codec refuses a cycle later. */
  #find(value: unknown, path: ValuePath, ancestors: Set<object>): void {
    if (!isObject(value) || ancestors.has(value) || ArrayBuffer.isView(value)) return
    const symbols = this.#marksOf(value)
    if (symbols.length > 0) this.#found.push({ path, object: value, symbols })
    ancestors.add(value)
    for (const [step, part] of partsIn(value)) if (isObject(part)) this.#find(part, [...path, step], ancestors)
    ancestors.delete(value)
  }
}

const partsIn = (value: object): Iterable<[string | number, unknown]> =>
  Array.isArray(value) ? value.entries() : Object.entries(value)

/** Lists the objects below the top level of parsed JSON. */
function recordsIn(data: unknown, path: ValuePath = [], all: [ValuePath, object][] = []): [ValuePath, object][] {
  if (!isObject(data)) return all
  if (path.length > 0 && isRecord(data)) all.push([path, data])
  for (const [step, part] of partsIn(data)) if (isObject(part)) recordsIn(part, [...path, step], all)
  return all
}

/** One object may stand for another if it is in the same field or list, or if it has the same fields. */
const kindsOf = (path: ValuePath, record: object): string[] => [
  `at ${JSON.stringify(path.map((step) => (typeof step === 'number' ? 0 : step)))}`,
  `with ${JSON.stringify(Object.keys(record).sort())}`,
]

const isOfKind = (kinds: ReadonlySet<string>, path: ValuePath, record: object): boolean =>
  kindsOf(path, record).some((kind) => kinds.has(kind))

/** Returns a test of whether a path leads to the same object in `value` as in `data`, its parsed JSON. */
function aligned(value: unknown, data: unknown, print: Print): (path: ValuePath) => boolean {
  const orders = new Map<unknown, boolean>()
  const isInOrder = (list: readonly unknown[], elements: readonly unknown[]): boolean => {
    if (print === undefined) return true
    const texts = elements.map(print)
    const all = new Set(texts)
    return list.map((each) => print(each ?? null)).every((text, i) => text === texts[i] || !all.has(text))
  }
  const isSame = (part: unknown, json: unknown): boolean => {
    if (!Array.isArray(json)) return isRecord(part) && (isCopyable(part) || Object.isExtensible(part))
    if (!Array.isArray(part) || part.length !== json.length) return false
    return remembered(orders, json, () => isInOrder(part, json))
  }
  return (path) => {
    let [part, json] = [value, data]
    for (const step of path) {
      if (!isSame(part, json)) return false
      ;[part, json] = [fieldOf(part, step), fieldOf(json, step)]
    }
    return isRecord(json) && isSame(part, json)
  }
}

const isCopyable = (value: object): boolean => Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype

/** Returns `root` with a change of the objects at `paths`. Plain objects and lists are copied, since they may be frozen or shared. */
function changedAt(
  root: unknown,
  paths: readonly ValuePath[],
  change: (object: object, path: ValuePath) => void,
): unknown {
  if (paths.length === 0) return root
  /** The original of each copy. */
  const copies = new Map<object, object>()
  const copyOf = (object: object): object => {
    if (copies.has(object) || !isCopyable(object)) return object
    const copy = Array.isArray(object) ? [...(object as unknown[])] : { ...object }
    copies.set(copy, object)
    return copy
  }
  const top = copyOf(root as object)
  for (const path of paths) {
    let part = top
    for (const step of path) {
      const child = copyOf(fieldOf(part, step) as object)
      Reflect.set(part, step, child)
      part = child
    }
    change(part, path)
  }
  for (const [copy, original] of copies) if (Object.isFrozen(original)) Object.freeze(copy)
  return top
}
