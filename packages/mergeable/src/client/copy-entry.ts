// The mutable record of one working copy in memory, and the conversion of its state when its type gains
// fields or is migrated to a new type version.
import { textOf } from '../elements/order.js'
import { edit, type MergeType, type Stamps } from '../merge-type.js'
import type { StoredType } from '../operation.js'
import { parseType } from '../parse.js'
import { convert } from '../structure/evolve.js'
import { type Contradiction, jsonOfView, realigned } from '../structure/reconcile.js'
import { traitsOf } from '../structure/traits.js'
import {
  type Base,
  type CopyState,
  derived,
  detached,
  essentialLinks,
  missing,
  sharing,
  sized,
  type Sized,
} from './copy-state.js'

/**
 * Converts a value to a new type version: the function reads the view `old` and fills in `draft`. `draft` already
 * contains every part whose path and type are the same in both versions. The function must be deterministic, because
 * several devices run it, and each device runs it on more than one value.
 */
export type Migrate<Draft = unknown> = (old: never, draft: Draft, from: StoredType) => void

/**
 * The key, type and acceptance rule of a working copy. They are saved with the copy, so that its edits can be sent even
 * if the application has not opened it.
 */
export interface CopyKind extends StoredType {
  readonly key: string
  readonly accept?: string | undefined
}

/** A mergeable type, together with the type version that a value was written with. */
export interface Schema {
  readonly type: MergeType
  readonly typeVersion: number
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

/** Converts a value to another schema, by the application's migration if the type versions differ. */
export function carried(from: Schema, to: Schema, migrate: Migrate | undefined, value: unknown): unknown {
  const converted = convert(from.type, to.type, value)
  if (from.typeVersion === to.typeVersion) return converted
  // Generate ids deterministically, so that every device migrates the same value to the same result.
  let tokens = 0
  const stamps: Stamps = {
    by: '',
    fresh: () => `v${to.typeVersion}:${(++tokens).toString(36)}`,
    idOf: (view) => `v${to.typeVersion}:${hashOf(textOf(jsonOfView(view, () => null)))}`,
  }
  const old = { type: from.type.name, typeVersion: from.typeVersion }
  return edit(to.type, converted, stamps, (draft) => migrate!(from.type.view(value) as never, draft, old))
}

/** Two 32-bit multiplicative hashes of a text, with different multipliers. */
function hashOf(text: string): string {
  return [0x0100_0193, 0x5bd1_e995]
    .map((multiplier) => {
      let hash = 0x811c_9dc5
      for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ text.charCodeAt(i), multiplier)
      return (hash >>> 0).toString(36)
    })
    .join('-')
}

/** Returns the store's value in the entry's present type. `open` may have changed the type since the value was read. */
export function baseOf(entry: CopyEntry, remote: Remote): Base {
  return carriedBase(remote, schemaOf(entry), entry.migrate, remote.base)
}

function carriedBase(from: Schema, to: Schema, migrate: Migrate | undefined, base: Base): Base {
  if (from.type.name === to.type.name && from.typeVersion === to.typeVersion) return base
  if (base.version === 0) return missing(to.type)
  const value = sized(to.type, carried(from, to, migrate, base.value))
  return from.typeVersion === to.typeVersion ? { ...base, ...value } : { ...detached(value, base), isMigrated: true }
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
  const carry = (value: unknown): unknown => carried(from, to, migrate, value)
  const isMigration = from.typeVersion !== to.typeVersion
  return {
    ...withValues(to.type, state, base, (previous, value) =>
      isMigration ? realigned(to.type, previous, carry(value), stamps) : carry(value),
    ),
    recovered: state.recovered && sized(to.type, carry(state.recovered.value)),
  }
}

/**
 * Prepares a migrated copy for a merge with the new base `to`. Each migration of a shared text gives its characters new
 * ids, so the copy's ids do not match those in `to`. The copy's base and its local edits are therefore rewritten as
 * edits of the text in `to`.
 */
export function alignedWith(type: MergeType, state: CopyState, to: Base, stamps: Stamps): CopyState {
  const { base } = state
  if (base.isMigrated !== true || state.links.length === 0 || type.equals(base.value, to.value)) return state
  const aligned = { ...base, ...sized(type, realigned(type, to.value, base.value, stamps)) }
  return withValues(type, state, aligned, (previous, value) => realigned(type, previous, value, stamps))
}

function withValues(
  type: MergeType,
  state: CopyState,
  base: Base,
  change: (previous: unknown, value: unknown) => unknown,
): CopyState {
  let previous: Sized = base
  const links = essentialLinks(state).map((link) => {
    const next = derived(type, previous, sharing(type, previous.value, change(previous.value, link.value)))
    previous = next
    return { ...link, ...next }
  })
  return { ...state, base, links }
}
