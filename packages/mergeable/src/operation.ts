// The requests and answers between working copies and a store of mergeable values.
import type { Delta } from './delta.ts'
import type { Conflict, MergeErrorCode } from './errors.ts'

/**
 * Identifies one version of a key in one history of the store. A restore from a backup file starts a
 * new history, which lacks the versions that were written after the backup.
 */
export interface Revision {
  readonly version: number
  /**
   * A checksum of the key's history up to this version. A store before state machine version vkv/7 does not provide it.
   */
  readonly stamp?: number | undefined
  /** The id of the cluster that reported this version. */
  readonly cluster?: string | undefined
}

/** A value that was edited elsewhere, to be merged into the store's present value. */
export interface MergeEdit<Key = string> {
  readonly key: Key
  /** The name of the type. It can differ from the key's type in the fields of its records. */
  readonly type: string
  /** Programs with different type versions cannot share a value. Default 1. */
  readonly typeVersion?: number | undefined
  /**
   * The name of a rule on the store's servers that can reject the merged value. The store saves the name with the key,
   * and also applies the rule to later merges that do not specify one.
   */
  readonly accept?: string | undefined
  /**
   * The ancestor that was edited: a version of the key (0 if the key was missing), or the value itself
   * if the store no longer has that version.
   */
  readonly lca: { readonly version: number } | { readonly value: string }
  /**
   * The edited value, or its delta from the ancestor. If both are given, only the delta is sent, and the store answers
   * with a delta too. A working copy sends a structural `patch` instead if the store has reported a `Revision.stamp`,
   * which shows that it accepts patches.
   */
  readonly incoming:
    | { readonly value: string; readonly delta?: undefined; readonly patch?: undefined }
    | { readonly delta: Delta; readonly value?: string | undefined; readonly patch?: undefined }
    | { readonly patch: string; readonly value?: undefined; readonly delta?: undefined }
  /** Merges only if the key has this version (0 if it is missing), and answers `changed` otherwise. */
  readonly ifVersion?: number
  /**
   * Asks the store to return the history checksum (`stamp`) and the `cluster` id of the merged version, and upgrades
   * the group to vkv/7 if possible. If a `stamp` is given here, it must match the stamp of the version in `lca`;
   * otherwise the store answers `needLca`.
   */
  readonly lineage?: { readonly stamp?: number | undefined } | undefined
  /**
   * If true, `incoming.value` replaces a stored value of a lower `typeVersion`, whatever the stored type is. This
   * requires `ifVersion` and state machine version vkv/7.
   */
  readonly migrates?: boolean | undefined
  /**
   * The working copy that sends the edit. If the key has more merges of it than `merges`, the answer is a conflict with
   * the code DUPLICATE_SENDER.
   * @internal
   */
  readonly sender?: SenderMark | undefined
}

/** @internal The identity of a working copy, which a duplicate of its directory shares, and the number of its merges. */
export interface SenderMark {
  readonly id: string
  readonly merges: number
}

/** The answer to an edit that was merged. */
export interface MergedAnswer extends Revision {
  readonly ok: true
  /**
   * The store's value at `version`. It is omitted if it equals the incoming value, or if the edit was sent as a patch.
   */
  readonly value?: string
  /**
   * If the edit was sent as a patch: the patch that turns the incoming value into the merged value. It is omitted if
   * the two values are equal.
   */
  readonly patch?: string
  /** Set if the store's value has changes or fields that the answer does not describe. */
  readonly partial?: true
}

/**
 * The result of one edit. Values are texts as `storedText` returns them. Either every edit of a
 * request is `ok`, or none was applied.
 */
export type MergeAnswer =
  | MergedAnswer
  /** The store does not have the ancestor. Send a new request with the ancestor's value. */
  | { readonly needLca: true }
  /** The key was deleted after the ancestor, and the deletion wins. */
  | { readonly deleted: true }
  /**
   * The key has a value of an incompatible type. `typeMismatch` is that type, or null if the value is not mergeable.
   */
  | { readonly typeMismatch: StoredType | null }
  /** The two values cannot be merged. */
  | { readonly conflict: MergeProblem }
  /** The message of the rule that rejected the merged value. */
  | { readonly refused: string }
  /** The merged value, or the work of merging it, is above the store's limits. */
  | { readonly tooLarge: true }
  /** The key's version does not match `ifVersion`. `changed` is the actual version, or 0 if the key is missing. */
  | { readonly changed: number }
  /** This edit was not applied because another edit of the request failed. */
  | { readonly held: true }

/** The type of a key in the store. */
export interface StoredType {
  readonly type: string
  readonly typeVersion: number
}

/** A MergeError as the store reports it. */
export interface MergeProblem {
  readonly code: MergeErrorCode
  readonly message: string
  readonly path: readonly (string | number)[]
  /** Both sides of a conflict that a person must decide. They are omitted if they are long. */
  readonly sides?: Conflict
}

/** A mergeable value as the store has it: its stored text, its type and its version. */
export interface StoredValue extends StoredType, Revision {
  readonly value: string
}

/** The changes of a mergeable value after the revision that the reader has. */
export interface StoredChanges extends StoredType, Revision {
  /** One patch for each later version, oldest first, with that version's history checksum (`stamp`). */
  readonly changes: readonly { readonly stamp: number; readonly patch: string }[]
}

/** The store has gone back to a state that does not include the revision that the reader has. */
export interface StoreRestored {
  /** The value that the store has now, or undefined if the key is missing. */
  readonly restored: StoredValue | undefined
}

/** The answer to a read of the changes since a revision. It is undefined if the key is missing. */
export type ChangesSince = StoredValue | StoredChanges | StoreRestored | undefined

/** Asks for the changes of a mergeable value since a revision. */
export interface SinceOptions {
  /** The revision that the reader has. Its version is 0 if the reader has none. */
  readonly since: Revision
  /** Returns the whole value instead of changes. A restore is still reported. */
  readonly whole?: boolean | undefined
}
