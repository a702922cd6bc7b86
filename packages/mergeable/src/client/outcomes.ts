// The outcomes of a sync or a pull.
import type { Contradiction, OneSided, Superseded } from '../structure/reconcile.js'

/** An object with exactly one of the fields of `T`. */
type OneOf<T> = {
  [K in keyof T]: { readonly [P in K]: T[P] } & { readonly [P in Exclude<keyof T, K>]?: undefined }
}[keyof T]

/** Describes a store that was restored to a state without data that the copy has. */
export interface Restored<View = unknown> {
  /** The view of the store's value. It is the view of the empty value if the key is missing. */
  readonly theirs: View
  /** The parts of the copy that `resolve` cannot merge in again. They keep the store's value. */
  readonly conflicts: readonly Contradiction[]
  /**
   * If the common ancestor is unknown, the data that only one side has. `resolve` keeps all of this data, so anything
   * that the other side had deliberately removed comes back. The field is omitted if there is no such data.
   */
  readonly oneSided?: readonly OneSided[]
}

/**
 * The result for one copy. It has exactly one of the fields from `merged` to `unreadable`. With any field other than
 * `merged`, the edits stay in the copy.
 */
export type SyncOutcome<View = unknown> = OneOf<{
  /** The view of the store's value. After a sync it has every earlier edit, except those in `superseded`. */
  merged: View
  /** The locations that others have changed in an incompatible way. Continue with `resolve` or `discard`. */
  conflict: readonly Contradiction[]
  /** The message of a rule of the store that has rejected the merged value. */
  refused: string
  /** The key was deleted. `resolve` creates it again from this copy, and `discard` drops the edits. */
  deleted: true
  /** The store has lost data that this copy has. `resolve` merges it in again, and `discard` drops it. */
  restored: Restored<View>
  /** The name of the incompatible type that the key has in the store, or "an ordinary value". */
  typeMismatch: string
  /** The merged value is above the store's limit of 16 MiB, or the merge would take too long. */
  tooLarge: true
  /**
   * A request is so old that the store may have forgotten it, so it is unknown whether the request was merged. The
   * request is not sent again until `settle` is called.
   */
  unknown: true
  /**
   * Others have changed the value that a transaction has read; `onConflict` gets this outcome. A sync
   * returns it only if others kept writing while it tried to migrate the key.
   */
  changed: true
  /** This copy was not merged because another copy of the same sync failed. */
  held: true
  /** The reason why a copy that is not open could not be loaded. Only `Workspace.sync()` returns it. */
  unreadable: string
}> & {
  /**
   * With `merged`, the edits that have lost against concurrent changes by the rule of their type. It is
   * omitted if there are none. A pull lists them too, and they stay listed until a sync has returned them.
   */
  readonly superseded?: readonly Superseded[]
  /** The key of a copy that `Workspace.sync()` has synced although it is not open. */
  readonly key?: string
}

/**
 * A placeholder for the outcome `merged`. It is replaced when the outcome is returned to the application, so that
 * internal steps need not build a view.
 */
export const MERGED: SyncOutcome = { merged: undefined }
export const HELD: SyncOutcome = { held: true }

/** The `typeMismatch` of a key that has no mergeable value. */
export const ORDINARY = 'an ordinary value'
