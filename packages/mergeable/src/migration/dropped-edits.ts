// Finds the unsent edits that a change of type does not carry over: those that the migration function ignores, and that
// are not in a field which the new type keeps hidden.
import type { Path } from '../errors.ts'
import type { MergeType } from '../merge-type.ts'
import { convert, unionOf } from '../structure/evolve.ts'
import type { Superseded } from '../structure/reconcile.ts'
import { type Step, traitsOf } from '../structure/traits.ts'
import { contentOf, contentText, withoutMembers } from './collections.ts'
import { type Migration, probe } from './migration.ts'
import { groupedBy } from './pairing.ts'
import type { Edited } from './unstable.ts'

/** A child that an edit has added or removed, or a value without children that it has changed. */
interface Change {
  readonly path: Path
  readonly type: MergeType
  readonly before: unknown
  readonly after: unknown
}

/**
 * Takes the edits `old` and the migrated value `next`. Lists the edits that are lost, and returns `next` without the edits
 * of hidden fields that the function has converted, so that these edits are not merged in two places.
 */
export function accountForEdits(
  migration: Migration,
  old: Edited,
  next: unknown,
): { readonly value: unknown; readonly dropped: readonly Superseded[] } {
  const { from, to } = migration
  const changes = changesOf(from.type, ...old)
  const ignored = ignoredChanges(migration, old, changes)
  const isHidden = (path: Path): boolean => visibilityOf(from.type, to.type, path) === 'hidden'
  // A hidden field without an ignored change is taken back as a whole, which also restores the order of its lists.
  const converted = changesOf(from.type, ...old, isHidden)
    .filter(({ path }) => isHidden(path))
    .flatMap((field) => {
      const isInside = ({ path }: Change): boolean => field.path.every((step, i) => step === path[i])
      return [...ignored].some(isInside) ? changes.filter((each) => isInside(each) && !ignored.has(each)) : [field]
    })
  return {
    value: reverted(to.type, next, converted),
    dropped: [...ignored].filter(({ path }) => !isHidden(path)).map(supersededOf),
  }
}

/** Lists the edits that are lost when a hidden field takes the incompatible type that it has in the store. */
export function editsLostByConversion(from: MergeType, to: MergeType, edited: Edited): readonly Superseded[] {
  return changesOf(from, ...edited)
    .filter(({ path }) => visibilityOf(from, to, path) === 'lost')
    .map(supersededOf)
}

function supersededOf({ path, type, before, after }: Change): Superseded {
  const mine = after === undefined ? { removed: contentOf(type, before) } : contentOf(type, after)
  return { path, reason: 'migrated', mine }
}

/** Lists the changes between two values. A part whose path satisfies `isAtomic` counts as one change. */
function changesOf(root: MergeType, base: unknown, value: unknown, isAtomic?: (path: Path) => boolean): Change[] {
  const found: Change[] = []
  const visit = (type: MergeType, before: unknown, after: unknown, path: Path): void => {
    const { container } = traitsOf(type)
    if (before === undefined || after === undefined || isAtomic?.(path) === true)
      found.push({ path, type, before, after })
    else if (container !== undefined)
      container.compare(before, after, (step, a, b) => visit(container.typeAt(step)!, a, b, [...path, step]))
    else if (!type.equals(before, after) && contentText(type, before) !== contentText(type, after))
      found.push({ path, type, before, after })
  }
  visit(root, base, value, [])
  return found
}

/** The effect of `convert` on the part at `path`. */
function visibilityOf(from: MergeType, to: MergeType, [step, ...rest]: Path): 'visible' | 'hidden' | 'lost' {
  if (step === undefined) return unionOf(from, to) === undefined ? 'lost' : 'visible'
  const [a, b] = [traitsOf(from).container!, traitsOf(to).container]
  const child = a.kind === b?.kind ? b.typeAt(step) : undefined
  if (child === undefined) return 'lost'
  const visibility = visibilityOf(a.typeAt(step)!, child, rest)
  return visibility === 'visible' && b!.fields?.visible.includes(step as string) === false ? 'hidden' : visibility
}

/** Returns the changes without which the function would produce the same view. */
function ignoredChanges(migration: Migration, [, value]: Edited, changes: readonly Change[]): ReadonlySet<Change> {
  const { from, to } = migration
  const resultOf = (variation: unknown): string | undefined => {
    const result = probe(migration, variation)
    return result === undefined ? undefined : contentText(to.type, result)
  }
  // Most changes show their effect in a small value that has no other members. Only the rest need the whole value.
  const suspects = changes.filter((change) => {
    const alone = isolated(from.type, value, change.path)
    const [without, withIt] = [resultOf(reverted(from.type, alone, [change])), resultOf(alone)]
    return without === undefined || withIt === undefined || without === withIt
  })
  const expected = suspects.length === 0 ? undefined : resultOf(value)
  const ignoredAmong = (some: readonly Change[]): readonly Change[] => {
    if (some.length === 0 || resultOf(reverted(from.type, value, some)) === expected) return some
    const half = some.length >> 1
    return half === 0 ? [] : [...ignoredAmong(some.slice(0, half)), ...ignoredAmong(some.slice(half))]
  }
  return new Set(ignoredAmong(suspects))
}

/** Returns `value` with empty collections, except for the members on `path`. */
function isolated(type: MergeType, value: unknown, [step, ...rest]: Path): unknown {
  if (step === undefined) return value
  const container = traitsOf(type).container!
  const child = container.get(value, step)
  const inner = child === undefined ? undefined : isolated(container.typeAt(step)!, child, rest)
  return container.with(withoutMembers(type, value), new Map([[step, inner]]))
}

/** Takes changes back. It skips a change inside a member that `value` lacks. */
function reverted(type: MergeType, value: unknown, changes: readonly Change[], depth = 0): unknown {
  const [first] = changes
  if (first === undefined) return value
  if (first.path.length === depth)
    return first.before === undefined ? undefined : convert(first.type, type, first.before)
  if (value === undefined) return undefined
  const container = traitsOf(type).container!
  const children = new Map<Step, unknown>()
  for (const [step, group] of groupedBy(changes, ({ path }) => [path[depth]!])) {
    children.set(step, reverted(container.typeAt(step)!, container.get(value, step), group, depth + 1))
  }
  return container.with(value, children)
}
