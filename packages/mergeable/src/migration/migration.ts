// Runs the application's migration function on one value. The function is opaque, so the other files of this folder learn
// what it does by running it on variations of a value, which they call probes.
import { edit, type MergeType, type Stamps } from '../merge-type.ts'
import type { StoredType } from '../operation.ts'
import { convert } from '../structure/evolve.ts'

/**
 * Converts a value to a new type version: the function reads the view `old` and fills in `draft`. `draft` already
 * contains every part whose path and type are the same in both versions. The function must be synchronous. It must also
 * be deterministic and have no side effects, because several devices run it, and each device runs it on many values,
 * including parts of a value.
 */
export type Migrate<Draft = unknown> = (old: never, draft: Draft, from: StoredType) => void

/** A mergeable type, together with the type version that a value was written with. */
export interface Schema {
  readonly type: MergeType
  readonly typeVersion: number
}

export interface Migration {
  readonly from: Schema
  readonly to: Schema
  readonly migrate: Migrate
}

/**
 * Matches the id of an element that the function has inserted, until the element gets its final id. The delimiter is a
 * noncharacter, which Unicode reserves for such internal use.
 */
export const PROVISIONAL_ID = /\uFDD0\d+\uFDD0/

export function run({ from, to, migrate }: Migration, value: unknown): unknown {
  let tokens = 0
  let elements = 0
  const stamps: Stamps = {
    by: '',
    fresh: () => `v${to.typeVersion}:${(++tokens).toString(36)}`,
    migration: { token: 'migrated', elementId: () => `\uFDD0${++elements}\uFDD0` },
  }
  const old = { type: from.type.name, typeVersion: from.typeVersion }
  return edit(to.type, convert(from.type, to.type, value), stamps, (draft) =>
    migrate(from.type.view(value) as never, draft, old),
  )
}

/**
 * Runs the function on a value that no user has written. Returns undefined if the function throws: the value can break
 * the application's invariants, so the error only means that this probe gives no information.
 */
export function probe(migration: Migration, value: unknown): unknown {
  try {
    return run(migration, value)
  } catch {
    return undefined
  }
}
