// The mutable record of one working copy in memory.
import type { MergeType } from '../../merge-type.ts'
import type { Migrate, Schema } from '../../migration/migration.ts'
import type { SenderMark, StoredType } from '../../operation.ts'
import { parseType } from '../../parse.ts'
import type { Contradiction } from '../../structure/reconcile.ts'
import { traitsOf } from '../../structure/traits.ts'
import type { Base, CopyState } from './copy-state.ts'

/**
 * The key, type and acceptance rule of a working copy. They are saved with the copy, so that its edits can be sent even
 * if the application has not opened it.
 */
export interface CopyKind extends StoredType {
  readonly key: string
  readonly accept?: string | undefined
}

/** A value that was read from the store, together with the type that the working copy had at the time of the read. */
export interface Remote extends Schema {
  readonly base: Base
  /**
   * Whether the store was restored from a backup, and therefore lacks the version on which the copy's edits are based.
   */
  readonly isRestored: boolean
}

export interface CopyEntry {
  kind: CopyKind
  /**
   * The copy's type, including every record field that the copy has ever seen. Views show only the fields of the type
   * that the application passed to `open`.
   */
  type: MergeType
  /** Immutable, and replaced on every change. */
  state: CopyState
  /** Saved with the state, so that the store can tell when both have been restored from a backup. */
  sender: SenderMark
  /** At most this many links were loaded from the storage. A duplicate of the workspace may have sent those. */
  loadedLinks: number
  /** Whether the application has opened the copy. */
  isOpen: boolean
  /** True while the application's edit function is running. */
  isEditing?: boolean
  migrate?: Migrate | undefined
  /**
   * The store's value from the last sync or pull that could not merge, and the conflicts that were reported to the
   * application.
   */
  theirs?: (Remote & { readonly reported: readonly Contradiction[] }) | undefined
}

export function schemaOf({ type, kind }: CopyEntry): Schema {
  return { type, typeVersion: kind.typeVersion }
}

/**
 * Parses the name of a stored type. The name can refer to the custom types that are listed in `own` or are part of the
 * type `known`.
 */
export function storedTypeOf(name: string, known: MergeType | undefined, own: readonly MergeType[]): MergeType {
  const leavesOf = (type: MergeType): readonly MergeType[] =>
    traitsOf(type).container?.types.flatMap(leavesOf) ?? [type]
  if (known === undefined) return parseType(name, own)
  return known.name === name ? known : parseType(name, [...own, ...leavesOf(known)])
}
