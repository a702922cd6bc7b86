// Walks the collections of a value: its maps, its `listOf`s, and its sets and lists of plain elements.
import { type Element, type Json, jsonOf } from '../elements/element.ts'
import { textOf } from '../elements/order.ts'
import type { Path } from '../errors.ts'
import type { MergeType } from '../merge-type.ts'
import { jsonOfView } from '../structure/reconcile.ts'
import { type Container, isBuiltIn, type Step, traitsOf } from '../structure/traits.ts'

/** A location in a type: a path in which null stands for every key of a map or every id of a `listOf`. */
export type Route = readonly (Step | null)[]

/** The types whose value is an array of plain elements, and whose view lists these elements. */
const PLAIN_COLLECTIONS = new Set(['set', 'orset', 'list', 'queue', 'stack', 'pq', 'log'])

function isPlainCollection(type: MergeType): boolean {
  return PLAIN_COLLECTIONS.has(type.name) && isBuiltIn(type)
}

/** Whether the children of a container are addressed by keys or ids, rather than by its type. */
function hasMembers({ kind }: Container): boolean {
  return kind === 'map' || kind === 'listOf'
}

/** Whether edits can add and remove the children of a container. */
export function isOptional({ kind }: Container): boolean {
  return kind !== 'record' && kind !== 'tuple'
}

/** Returns the route of a child of the container at `route`. */
export function routeTo(route: Route, container: Container, step: Step): Route {
  return [...route, hasMembers(container) ? null : step]
}

/** Lists the collections of a type. A collection comes after all collections that are nested in it. */
export function collectionsOf(type: MergeType): readonly { readonly route: Route; readonly type: MergeType }[] {
  const { container } = traitsOf(type)
  if (container === undefined) return isPlainCollection(type) ? [{ route: [], type }] : []
  const under = (step: Step | null, child: MergeType) =>
    collectionsOf(child).map((each) => ({ ...each, route: [step, ...each.route] }))
  if (hasMembers(container)) return [...under(null, container.types[0]!), { route: [], type }]
  const steps = container.kind === 'option' ? ['some'] : [...container.steps(type.empty)]
  return steps.flatMap((step) => under(step, container.typeAt(step)!))
}

/** A child of a container, or an element of a plain collection. */
export interface Member {
  /** The location of the container or collection. */
  readonly path: Path
  readonly route: Route
  readonly kind: Container['kind'] | 'plain'
  /** The key, id or field name. A plain element is its own key. */
  readonly step: Step
}

/** Lists the members of all maps, options and collections in a value, at any depth. */
export function membersOf(type: MergeType, value: unknown): readonly Member[] {
  const found: Member[] = []
  const visit = (at: MergeType, part: unknown, path: Path, route: Route): void => {
    const { container } = traitsOf(at)
    if (isPlainCollection(at))
      for (const element of at.view(part) as Element[])
        found.push({ path, route, kind: 'plain', step: stepOf(element) })
    if (container === undefined) return
    for (const step of container.steps(part)) {
      if (isOptional(container)) found.push({ path, route, kind: container.kind, step })
      visit(container.typeAt(step)!, container.get(part, step), [...path, step], routeTo(route, container, step))
    }
  }
  visit(type, value, [], [])
  return found
}

export function stepOf(element: Element): string {
  return typeof element === 'string' ? element : textOf(jsonOf(element))
}

/** Returns a value with each child replaced by the result of `change`. A value without changes keeps its identity. */
export function mapChildren(
  container: Container,
  value: unknown,
  change: (type: MergeType, child: unknown, step: Step) => unknown,
): unknown {
  const changes = new Map<Step, unknown>()
  for (const step of container.steps(value)) {
    const child = container.get(value, step)
    const changed = change(container.typeAt(step)!, child, step)
    if (changed !== child) changes.set(step, changed)
  }
  return changes.size === 0 ? value : container.with(value, changes)
}

/** Returns a value in which every collection is empty. */
export function withoutMembers(type: MergeType, value: unknown): unknown {
  const { container } = traitsOf(type)
  if (container === undefined) return isPlainCollection(type) ? type.empty : value
  return hasMembers(container) ? type.empty : mapChildren(container, value, withoutMembers)
}

/** Returns the view of a value as JSON. It has no ids, timestamps or hidden fields. */
export function contentOf(type: MergeType, value: unknown): Json {
  return jsonOfView(type.view(value), () => type.toJson(value))
}

export function contentText(type: MergeType, value: unknown): string {
  return textOf(contentOf(type, value))
}
