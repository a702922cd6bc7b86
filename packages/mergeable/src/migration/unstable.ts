// Handles migrations that cannot keep the identity of an element, such as one that uses a title or a position as the key
// of a map. An edit of the element then looks like a removal and an insertion, or like an edit of another element.
//
// The keys and ids for which that is possible are called unstable. A change of an unstable child is merged only if nobody
// else has changed the child. Otherwise the store's child stays, and the change is listed as superseded.
import type { Path } from '../errors.ts'
import type { MergeType } from '../merge-type.ts'
import { withAllFields } from '../structure/evolve.ts'
import type { Superseded } from '../structure/reconcile.ts'
import { type Step, traitsOf } from '../structure/traits.ts'
import {
  collectionsOf,
  contentOf,
  contentText,
  isOptional,
  type Member,
  membersOf,
  type Route,
  routeTo,
} from './collections.ts'
import { BY_CONTENT, idOfMember, parseId } from './element-ids.ts'
import { type Migration, probe } from './migration.ts'
import { doubled } from './origins.ts'
import { mayBeAliases } from './pairing.ts'

/** A base and a value with edits of it. */
export type Edited = readonly [base: unknown, value: unknown]

/** A member that two values do not share. `before` or `after` is undefined if that value lacks it. */
interface Changed extends Member {
  readonly before: unknown
  readonly after: unknown
}

/**
 * Returns the keys and ids of the value `next` that can stand for another element in the store, because they depend on
 * positions in the value `old` from which it was migrated. `inherited` are the unstable keys and ids of `old`.
 */
export function positionalSteps(migration: Migration, old: unknown, next: unknown, inherited: readonly Step[]): Step[] {
  const { from, to } = migration
  const maps = positionalMaps(migration, old)
  if (maps.size + inherited.length === 0) return []
  const isInherited = new Set(inherited)
  const doubtful = new Set(
    membersOf(from.type, old)
      .filter(({ path, step }) => [...path, step].some((each) => isInherited.has(each)))
      .flatMap((member) => namesOf(migration, member)),
  )
  return membersOf(to.type, next)
    .filter(({ kind, route, step }) => kind !== 'plain' && (maps.has(JSON.stringify(route)) || doubtful.has(step)))
    .map(({ step }) => step)
}

/**
 * Returns the unstable keys and ids of the edits that were `old` before a migration and are `next` after it. `inherited`
 * are those of `old`.
 */
export function unstableSteps(migration: Migration, old: Edited, next: Edited, inherited: readonly Step[]): Step[] {
  const { from, to } = migration
  const changed = changedMembers(to.type, ...next)
  if (changed.length === 0) return []
  const [before, after] = old.map((value) => membersOf(from.type, value)) as [Member[], Member[]]
  const locationOf = ({ path, step }: Member): string => JSON.stringify([...path, step])
  const [remaining, isInherited] = [new Set(after.map(locationOf)), new Set(inherited)]
  // These members were removed by the user. Any other child has disappeared only because its key or id has changed.
  const removed = new Set(
    before
      .filter((member) => !remaining.has(locationOf(member)))
      .filter(({ path, step }) => ![...path, step].some((each) => isInherited.has(each)))
      .flatMap((member) => namesOf(migration, member)),
  )
  const positional = new Set(positionalSteps(migration, old[1], next[1], inherited))
  const isUnstable = ({ step, after: child }: Changed) =>
    child === undefined ? !removed.has(step) : positional.has(step)
  return [...new Set(changed.filter(isUnstable).map(({ step }) => step))]
}

/** The key and the id that a member has after a migration that keeps its identity. */
function namesOf({ from }: Migration, member: Member): readonly Step[] {
  return [member.step, idOfMember(from.typeVersion, member)]
}

/** Returns the ids of the elements that an edit has replaced, if both the old and the new id were made from content. */
export function replacedIds(type: MergeType, [base, value]: Edited): Step[] {
  const changed = changedMembers(type, base, value).filter(
    ({ kind, step }) => kind === 'listOf' && parseId(step as string).scheme === BY_CONTENT,
  )
  const grown = new Set(changed.filter(({ before }) => before === undefined).map(({ route }) => JSON.stringify(route)))
  return changed
    .filter(({ route, after }) => after === undefined && grown.has(JSON.stringify(route)))
    .map(({ step }) => step)
}

/**
 * Returns the routes of the maps whose keys depend on positions. When a collection is doubled, such a map gains a key that
 * neither half of the collection produces alone.
 */
function positionalMaps(migration: Migration, value: unknown): ReadonlySet<string> {
  const { from, to } = migration
  const keysOf = (variation: unknown): ReadonlyMap<string, string> | undefined => {
    const result = probe(migration, variation)
    if (result === undefined) return undefined
    const keys = membersOf(to.type, result).filter(({ kind }) => kind === 'map')
    return new Map(keys.map(({ route, step }) => [JSON.stringify([route, step]), JSON.stringify(route)]))
  }
  const routes = new Set<string>()
  const once = keysOf(value)
  if (once === undefined || once.size === 0) return routes
  for (const { route, type } of collectionsOf(from.type)) {
    const twice = doubled(from.type, value, route)
    const gained = [...((twice === value ? undefined : keysOf(twice)) ?? [])].filter(([key]) => !once.has(key))
    if (gained.length === 0) continue
    const ofTwins = traitsOf(type).container?.kind === 'map' ? keysOf(doubled(from.type, value, route, false)) : once
    for (const [key, at] of gained) if (ofTwins?.has(key) === false) routes.add(at)
  }
  return routes
}

/** Lists the children of maps, options and `listOf`s that differ. It does not descend into an added or removed child. */
function changedMembers(type: MergeType, a: unknown, b: unknown): readonly Changed[] {
  const found: Changed[] = []
  const visit = (at: MergeType, x: unknown, y: unknown, path: Path, route: Route): void => {
    const { container } = traitsOf(at)
    container?.compare(x, y, (step, before, after) => {
      const [child, { kind }] = [container.typeAt(step)!, container]
      const isInBoth = before !== undefined && after !== undefined
      if (isInBoth && child.equals(before, after)) return
      if (isOptional(container)) found.push({ path, kind, step, route, before, after })
      if (isInBoth) visit(child, before, after, [...path, step], routeTo(route, container, step))
    })
  }
  visit(type, a, b, [], [])
  return found
}

/** The result of `withholdUnstable`. */
interface Withheld {
  /** The ancestor for the merge. It agrees with the copy wherever a change is withheld, so the merge sees no change. */
  readonly ancestor: unknown
  readonly superseded: readonly Superseded[]
  /** The unstable keys and ids whose changes are still to be merged. */
  readonly unstable: readonly Step[]
}

/**
 * Prepares the merge of migrated edits with the store's value `theirs`. It withholds the changes of unstable children that
 * others have changed too, and lists each removal that misses an element which the store may have under another key or id.
 */
export function withholdUnstable(
  type: MergeType,
  [base, mine]: Edited,
  theirs: unknown,
  steps: readonly Step[],
): Withheld {
  const [isUnstable, unstable] = [new Set(steps), new Set<Step>()]
  const superseded: Superseded[] = []
  const added = changedMembers(type, base, theirs).filter(({ before }) => before === undefined)
  const addedIds = new Set(added.filter(({ kind }) => kind === 'listOf').map(({ step }) => step))
  const visit = (at: MergeType, l: unknown, t: unknown, m: unknown, path: Path): unknown => {
    const { container } = traitsOf(at)
    if (container === undefined) return l
    const changes = new Map<Step, unknown>()
    let mayBeRenamed: ((step: Step) => boolean) | undefined
    const renameTest = () => {
      const others = [...container.steps(t)].filter((step) => container.get(l, step) === undefined)
      if (container.kind !== 'listOf') return (step: Step) => isUnstable.has(step) && added.length > 0
      const schemes = [...new Map(others.map((id) => [parseId(id as string).scheme, id as string])).values()]
      return (step: Step) => addedIds.has(step) || schemes.some((id) => mayBeAliases(step as string, id))
    }
    container.compare(l, m, (step, before, after) => {
      const [child, other] = [container.typeAt(step)!, container.get(t, step)]
      const report = (): void => {
        const [old, now] = [before, after].map((each) =>
          each === undefined ? each : contentOf(withAllFields(child), each),
        )
        const edit =
          now === undefined ? { mine: { removed: old! } } : { mine: now, ...(old !== undefined && { base: old }) }
        superseded.push({ path: [...path, step], reason: 'migrated', ...edit })
      }
      if (isSameContent(child, before, after)) return
      if (other === undefined && after === undefined) {
        if ((mayBeRenamed ??= renameTest())(step)) report()
        return
      }
      if (isUnstable.has(step) && isOptional(container)) {
        if (isSameContent(child, before, other)) unstable.add(step)
        else if (other !== undefined) {
          changes.set(step, after)
          return report()
        }
      }
      if (before === undefined || after === undefined || other === undefined) return
      const ancestor = visit(child, before, other, after, [...path, step])
      if (ancestor !== before) changes.set(step, ancestor)
    })
    return changes.size === 0 ? l : container.with(l, changes)
  }
  return { ancestor: visit(type, base, theirs, mine, []), superseded, unstable: [...unstable] }
}

function isSameContent(type: MergeType, a: unknown, b: unknown): boolean {
  if (a === undefined || b === undefined) return a === b
  if (type.equals(a, b)) return true
  const all = withAllFields(type)
  return contentText(all, a) === contentText(all, b)
}
