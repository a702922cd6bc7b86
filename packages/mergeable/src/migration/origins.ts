// Migrates a value so that each new `listOf` element has the identity of the map entry or element that it came from.
//
// Two kinds of probes find that origin. Doubling a collection shows which lists get their elements from it. Running the
// function on one member of that collection then shows which element the member becomes.
import type { Element } from '../elements/element.ts'
import { textOf } from '../elements/order.ts'
import type { Path } from '../errors.ts'
import { type MergeType, storedText } from '../merge-type.ts'
import { traitsOf } from '../structure/traits.ts'
import type { Identified } from '../types/list-items.ts'
import { collectionsOf, mapChildren, type Route, routeTo, stepOf, withoutMembers } from './collections.ts'
import { idOfContent, idOfMember, type Origin, uniqueId } from './element-ids.ts'
import { type Migration, probe, PROVISIONAL_ID, run } from './migration.ts'
import { Described, groupedBy, Pairing } from './pairing.ts'
import { readJson } from '../structure/read-json.ts'

/**
 * If the function needs other collections to convert a member, each probe has to include them. This limits the total
 * size of these probes, in characters of stored text. Above it, the elements are identified by their content.
 */
const MAX_JOINED_CHARS = 50_000_000

/** An element that the function has inserted. */
class Inserted extends Described {
  list: readonly Identified<unknown>[] = []
  /** The route of its list, as JSON. */
  route = ''
  /** The keys and the own content of its ancestors, which tell equal elements of different lists apart. */
  context = ''
  /** For an element of a probe, the member that the probe has added. */
  origin: Origin | undefined
}

export function migrated(migration: Migration, value: unknown): unknown {
  const { from, to } = migration
  const first = run(migration, value)
  const inserted = insertedIn(to.type, first)
  if (inserted.length === 0) return first
  const origins = originsOf(migration, value, inserted)
  const ids = new Map<string, string>()
  for (const elements of groupedBy(inserted, ({ list }) => [list]).values()) {
    const taken = new Map(elements[0]!.list.map(({ id }) => [id, 1]))
    for (const element of elements) {
      const origin = origins.get(element)
      const id = origin ? idOfMember(from.typeVersion, origin) : idOfContent(to.typeVersion, element.text)
      ids.set(element.id, JSON.stringify(uniqueId(id, taken)).slice(1, -1))
    }
  }
  // Replace the ids in the whole text, because the function may also have stored the ids that `insert` returned.
  const text = storedText(to.type, first).replace(new RegExp(PROVISIONAL_ID, 'g'), (id) => ids.get(id) ?? id)
  return to.type.fromJson(readJson(text))
}

function insertedIn(type: MergeType, value: unknown, route: Route = [], context = '', found: Inserted[] = []) {
  const { container } = traitsOf(type)
  for (const step of container?.steps(value) ?? []) {
    const [childType, child] = [container!.typeAt(step)!, container!.get(value, step)]
    let own = String(step)
    if (container!.kind === 'listOf' && PROVISIONAL_ID.test(own)) {
      const element = new Inserted(childType, { id: own, value: child })
      found.push(Object.assign(element, { list: value, route: JSON.stringify(route), context }))
      own = textOf(element.ownContent)
    }
    if (traitsOf(childType).container !== undefined)
      insertedIn(childType, child, routeTo(route, container!, step), `${context}/${own}`, found)
  }
  return found
}

const byRoute = (elements: readonly Inserted[]) => groupedBy(elements, ({ route }) => [route])

/** Finds the member of `value` from which each inserted element came. An element with several origins has none. */
function originsOf(migration: Migration, value: unknown, inserted: readonly Inserted[]): Map<Inserted, Origin> {
  const { from, to } = migration
  const origins = new Map<Inserted, Origin>()
  const lists = byRoute(inserted)
  const outputOf = (variation: unknown): readonly Inserted[] | undefined => {
    const result = probe(migration, variation)
    return result === undefined ? undefined : insertedIn(to.type, result)
  }
  for (const { route, type } of collectionsOf(from.type)) {
    const twice = doubled(from.type, value, route)
    if (twice === value) continue
    // The view of an `orset` has each element once, so doubling it shows nothing.
    const output = type.name === 'orset' ? undefined : outputOf(twice)
    const grown = output && byRoute(output)
    const fed = [...lists].filter(([at, all]) => grown === undefined || (grown.get(at)?.length ?? 0) > all.length)
    for (const isAlone of [true, false]) {
      const open = fed
        .map(([at, all]) => [at, all.filter((element) => !origins.has(element))] as const)
        .filter(([, elements]) => elements.length > 0)
      if (open.length === 0) break
      const variations = [...singletons(from.type, value, route, [], isAlone)]
      if (!isAlone && variations.length * storedText(from.type, value).length > MAX_JOINED_CHARS) break
      const candidates = byRoute(candidatesOf(variations, outputOf))
      const used = new Set([...origins].map(([{ route: at }, member]) => at + JSON.stringify(member)))
      for (const [at, elements] of open) {
        const unused = (candidates.get(at) ?? []).filter(({ origin }) => !used.has(at + JSON.stringify(origin)))
        const { pairs } = new Pairing(elements, unused)
          .byKey(({ context, text }) => context + text)
          .byKey(({ text }) => text)
          .bySimilarity()
        for (const [element, { origin }] of pairs) origins.set(element, origin!)
      }
    }
  }
  return origins
}

/** A value in which a collection has only `member`, or is empty if there is no member. */
interface Variation {
  readonly member?: Origin | undefined
  readonly value: unknown
}

/** Returns the elements that the members become. Each member is compared with the preceding empty collection. */
function candidatesOf(
  variations: readonly Variation[],
  outputOf: (value: unknown) => readonly Inserted[] | undefined,
): readonly Inserted[] {
  let without = new Map<string, Inserted[]>()
  return variations.flatMap(({ member, value }) => {
    const lists = byRoute(outputOf(value) ?? [])
    if (member === undefined) {
      without = lists
      return []
    }
    return [...lists].flatMap(([route, elements]) => {
      const before = without.get(route) ?? []
      if (elements.length !== before.length + 1) return []
      const { pairs } = new Pairing(elements, before).byKey(({ text }) => text).bySimilarity()
      const added = elements.filter((element) => !pairs.has(element))
      return added.length === 1 ? [Object.assign(added[0]!, { origin: member })] : []
    })
  })
}

/**
 * Yields, for each collection at `route`, the value with that collection empty and then with each of its members alone.
 * The collections that contain it keep only its ancestor. All other collections are empty if `isAlone` is true.
 */
function* singletons(
  type: MergeType,
  value: unknown,
  route: Route,
  path: Path,
  isAlone: boolean,
): Generator<Variation> {
  const { container } = traitsOf(type)
  const [next, ...rest] = route
  if (next === undefined) {
    yield { value: type.empty }
    if (container !== undefined) {
      for (const step of container.steps(value)) {
        const alone = container.with(type.empty, new Map([[step, container.get(value, step)]]))
        yield { member: { path, kind: container.kind, step }, value: alone }
      }
      return
    }
    const alone = new Map(
      (value as readonly Element[]).map((each) => [stepOf((type.view([each]) as Element[])[0]!), [each]]),
    )
    for (const [step, each] of alone) yield { member: { path, kind: 'plain', step }, value: each }
    return
  }
  const others = next === null ? type.empty : isAlone ? withoutMembers(type, value) : value
  for (const step of next === null ? container!.steps(value) : [next]) {
    const child = container!.get(value, step)
    if (child === undefined) continue
    for (const each of singletons(container!.typeAt(step)!, child, rest, [...path, step], isAlone))
      yield { ...each, value: container!.with(others, new Map([[step, each.value]])) }
  }
}

/**
 * Returns a value in which the collections at `route` have every member twice, or `value` itself if they are empty. The
 * twin of a map entry has another key; unless `keepsKeys` is true, a map has only these twins.
 */
export function doubled(type: MergeType, value: unknown, route: Route, keepsKeys = true): unknown {
  const { container } = traitsOf(type)
  const [next, ...rest] = route
  if (next !== undefined)
    return mapChildren(container!, value, (child, each, step) =>
      next === null || next === step ? doubled(child, each, rest, keepsKeys) : each,
    )
  if (container?.kind === 'map') {
    // The new keys keep their prefix, and a key that is a number remains one.
    const twins = [...container.steps(value)].map((key) => [`${key}00001`, container.get(value, key)] as const)
    return twins.length === 0 ? value : container.with(keepsKeys ? value : type.empty, new Map(twins))
  }
  const members = value as readonly (Element | Identified<unknown>)[]
  return members.length === 0 ? value : [...members, ...members]
}
