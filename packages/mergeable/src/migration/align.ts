// Makes values comparable that were migrated separately. Their list elements can have different ids, and the characters
// of the shared texts that the migration has written always do.
import type { MergeType, Stamps } from '../merge-type.ts'
import { type Step, traitsOf } from '../structure/traits.ts'
import type { TextRun } from '../text/runs.ts'
import { renamed, type Renaming } from './element-ids.ts'
import { renamingTo } from './pairing.ts'

/** Rewrites `value`, which is an edit of `previous` by its content, so that it is one by its ids too. */
export function asEditOf(type: MergeType, previous: unknown, value: unknown, stamps: Stamps): unknown {
  return realigned(type, previous, renamed(type, value, renamingTo(type, previous, value, true)), stamps)
}

/** Returns a value with the content of `wanted`, which reuses the character ids and the timestamps of `reference`. */
export function realigned(type: MergeType, reference: unknown, wanted: unknown, { by, fresh }: Stamps): unknown {
  // The prefix marks the new characters as written by a migration.
  const stamps = { by, fresh: () => `v0:${fresh()}` }
  const visit = (at: MergeType, before: unknown, after: unknown): unknown => {
    const { container, realign } = traitsOf(at)
    if (container === undefined) {
      // A text that no migration has written still has its true ids, which are more exact than a comparison.
      const isExact = at.name === 'sharedText' && !hasMigratedRuns(at, before) && !hasMigratedRuns(at, after)
      return realign === undefined || isExact ? after : realign(before, after, stamps)
    }
    const changes = new Map<Step, unknown>()
    container.compare(before, after, (step, a, b) => {
      const child = container.typeAt(step)!
      if (b !== undefined) changes.set(step, visit(child, a === undefined ? child.empty : a, b))
    })
    return container.with(after, changes)
  }
  return visit(type, reference, wanted)
}

function hasMigratedRuns(type: MergeType, text: unknown): boolean {
  return (type.toJson(text) as readonly TextRun[]).some(([writer]) => /^v\d{1,10}:/.test(writer))
}

/** Returns `steps` together with the ids that `renaming` gives them. */
export function renamedSteps(steps: readonly Step[], renaming: Renaming): readonly Step[] {
  const all = new Set(steps)
  const visit = (each: Renaming): void => {
    for (const [step, { id, inner }] of each) {
      if (id !== undefined && all.has(step)) all.add(id)
      visit(inner)
    }
  }
  visit(renaming)
  return [...all]
}
