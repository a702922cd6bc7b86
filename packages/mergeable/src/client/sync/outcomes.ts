// The outcomes of a sync or a pull.
import type { Contradiction, OneSided, Superseded } from '../../structure/reconcile.ts'

/** An object with exactly one of the fields of `T`. */
type OneOf<T> = {
  [K in keyof T]: { readonly [P in K]: T[P] } & { readonly [P in Exclude<keyof T, K>]?: undefined }
}[keyof T]

/** Describes a store that was restored to a state without data that the copy has. */
export interface Restored<View = unknown> {
  /** The view of the store's value. It is the view of the empty value if the key is missing. */
  readonly theirs: View
  /**
   * The parts of the copy that `resolve` cannot merge back into the store's value. For these parts, the store's value
   * is kept.
   */
  readonly conflicts: readonly Contradiction[]
  /**
   * The data that only the store or only the copy has, listed if their common ancestor is unknown. `resolve` keeps all
   * of this data, so anything that one side had deliberately removed comes back. The field is omitted if there is no
   * such data.
   */
  readonly oneSided?: readonly OneSided[]
}

/**
 * The result of a sync or pull for one copy. Exactly one of the fields from `merged` to `unreadable` is set. Unless
 * that field is `merged`, the local edits stay in the copy.
 */
export type SyncOutcome<View = unknown> = OneOf<{
  /**
   * The view of the store's value. After a sync, it includes every edit that was made before the sync, except the edits
   * listed in `superseded`.
   */
  merged: View
  /** The locations that others have changed in an incompatible way. Continue with `resolve` or `discard`. */
  conflict: readonly Contradiction[]
  /** The message of a rule of the store that has rejected the merged value. */
  refused: string
  /** The key was deleted. `resolve` creates it again from this copy, and `discard` drops the edits. */
  deleted: true
  /**
   * The store was restored and has lost data that this copy has. `resolve` merges that data back in, and `discard`
   * drops it.
   */
  restored: Restored<View>
  /** The name of the incompatible type that the key has in the store, or "an ordinary value". */
  typeMismatch: string
  /** The merged value is above the store's limit of 16 MiB, or the merge would take too long. */
  tooLarge: true
  /**
   * An earlier request may or may not have been merged: the request is so old that the store may have forgotten its
   * idempotency key, or the workspace was restored from a backup and has synced since that was taken. The edits are not
   * sent again until `settle` is called.
   */
  unknown: true
  /**
   * Another client has changed a value that a transaction read; `onConflict` receives this outcome. A sync itself
   * returns this outcome only if other clients kept writing to the key while the sync tried to migrate the key's type.
   */
  changed: true
  /** This copy was not merged because another copy of the same sync failed. */
  held: true
  /** The reason why a copy that is not open could not be loaded. Only `Workspace.sync()` returns it. */
  unreadable: string
}> & {
  /**
   * Accompanies `merged`: the local edits that lost against concurrent changes under the merge rule of their type. The
   * field is omitted if there are none. A pull lists these edits too, and every outcome repeats them until a sync has
   * returned them once.
   */
  readonly superseded?: readonly Superseded[]
  /** The key of a copy that `Workspace.sync()` has synced although it is not open. */
  readonly key?: string
}

/**
 * A placeholder for the outcome `merged`, so that internal steps need not build a view. The real outcome replaces the
 * placeholder before it is returned to the application.
 */
export const MERGED: SyncOutcome = { merged: undefined }
export const HELD: SyncOutcome = { held: true }

/** The value of the outcome `typeMismatch` for a key whose value is not mergeable. */
export const ORDINARY = 'an ordinary value'
