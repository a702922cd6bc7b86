// Converts the state of a working copy when its type gains fields or is migrated to a new type version.
import type { Stamps } from '../../merge-type.ts'
import { asEditOf } from '../../migration/align.ts'
import { accountForEdits, editsLostByConversion } from '../../migration/dropped-edits.ts'
import type { Migrate, Migration, Schema } from '../../migration/migration.ts'
import { migrated } from '../../migration/origins.ts'
import { positionalSteps, unstableSteps } from '../../migration/unstable.ts'
import { convert } from '../../structure/evolve.ts'
import { type CopyEntry, type Remote, schemaOf } from './copy-entry.ts'
import { type Base, combined, type CopyState, detached, missing, rewritten, sized, unstableIn } from './copy-state.ts'

/** Runs the application's migration on a base. The result has no version. */
export function migratedBase(migration: Migration, { value, unstable = [] }: Pick<Base, 'value' | 'unstable'>) {
  const next = migrated(migration, value)
  return { value: next, isMigrated: true, unstable: positionalSteps(migration, value, next, unstable) }
}

/** Returns the store's value in the entry's present type. `open` may have changed the type since the value was read. */
export function baseOf(entry: CopyEntry, remote: Remote): Base {
  return carriedBase(remote, schemaOf(entry), entry.migrate, remote.base)
}

function carriedBase(from: Schema, to: Schema, migrate: Migrate | undefined, base: Base): Base {
  if (from.type.name === to.type.name && from.typeVersion === to.typeVersion) return base
  if (base.version === 0) return missing(to.type)
  if (from.typeVersion === to.typeVersion)
    return { ...base, ...sized(to.type, convert(from.type, to.type, base.value)) }
  const { value, ...marks } = migratedBase({ from, to, migrate: migrate! }, base)
  return { ...detached(sized(to.type, value), base), ...marks }
}

/** Converts a state to another schema. The undo history is dropped. */
export function carriedState(
  from: Schema,
  to: Schema,
  migrate: Migrate | undefined,
  state: CopyState,
  stamps: Stamps,
): CopyState {
  const base = carriedBase(from, to, migrate, state.base)
  if (from.typeVersion === to.typeVersion) {
    return rewritten(to.type, state, base, (_, { value, superseded }) => ({
      value: convert(from.type, to.type, value),
      superseded: combined(superseded, editsLostByConversion(from.type, to.type, [state.base.value, value])),
    }))
  }
  const migration = { from, to, migrate: migrate! }
  // The edit in flight becomes the base when its answer arrives, also in a copy that has never seen the key.
  const marked = state.sent === undefined ? base : { ...base, isMigrated: true }
  let oldPrevious = state.base.value
  return rewritten(to.type, state, marked, (previous, link) => {
    const old = [state.base.value, link.value] as const
    const { value: converted, dropped } = accountForEdits(migration, old, migrated(migration, link.value))
    const value = asEditOf(to.type, previous, converted, stamps)
    // The preceding step can be merged first and become the base, so this step is compared with both.
    const inherited = unstableIn(state.base, link)
    const sinceBase = unstableSteps(migration, old, [base.value, value], inherited)
    const sincePrevious =
      previous === base.value ? [] : unstableSteps(migration, [oldPrevious, link.value], [previous, value], inherited)
    const unstable = [...new Set([...sinceBase, ...sincePrevious])]
    oldPrevious = link.value
    return { value, superseded: combined(link.superseded, dropped), unstable }
  })
}
