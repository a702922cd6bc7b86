// Reads the store's value for a working copy. Where possible, it fetches only the changes since the version that the
// copy last saw. It also adopts record fields that other versions of the application have added, and detects a restored
// store.
import { MergeError } from '../../errors.ts'
import type { MergeType } from '../../merge-type.ts'
import type { ChangesSince, Revision, StoredChanges, StoredValue } from '../../operation.ts'
import { convert, hasSameFields, migratedType, unionOf, withAllFields } from '../../structure/evolve.ts'
import { applyPatch } from '../../structure/patch.ts'
import type { Connection } from '../store/connection.ts'
import { codeOf } from '../copies-error.ts'
import { type CopyEntry, type Remote, schemaOf, storedTypeOf } from '../copy/copy-entry.ts'
import { type Base, derived, missing, type Origin, sharing, sized } from '../copy/copy-state.ts'
import { MAX_STAMPS } from '../limits.ts'
import type { Call } from '../store/call.ts'
import { ORDINARY } from './outcomes.ts'
import { migratedBase } from '../copy/retype.ts'
import type { WorkspaceState } from '../storage/workspace-state.ts'
import { readJson } from '../../structure/read-json.ts'

/** The store's value or, if the stored type is incompatible with the copy's type, the name of the stored type. */
export type Found = Remote | string

export class Reader {
  readonly #store: Connection
  readonly #state: WorkspaceState

  constructor(store: Connection, state: WorkspaceState) {
    this.#store = store
    this.#state = state
  }

  async read(entry: CopyEntry, call: Call): Promise<Found> {
    for (let needsWhole = false; ;) {
      const { base } = entry.state
      const whole = needsWhole || base.version === undefined || base.isUnverified === true
      const answer = await this.#fetch(entry, base.revision ?? { version: 0 }, whole, call)
      if (answer === ORDINARY) return answer
      // Read again if the copy's base changed while the request was in flight, which `discard`, `resolve` or `open` can
      // cause.
      if (entry.state.base !== base) continue
      const found = this.#interpret(entry, answer)
      if (found !== undefined) return found
      needsWhole = true
    }
  }

  /** Whether the store's history of the key still includes a revision. */
  async includes(entry: CopyEntry, revision: Revision, call: Call): Promise<boolean> {
    const answer = await this.#fetch(entry, revision, false, call)
    return typeof answer === 'object' && !('restored' in answer) && answer.version >= revision.version
  }

  #fetch(entry: CopyEntry, since: Revision, whole: boolean, call: Call): Promise<ChangesSince | typeof ORDINARY> {
    return this.#store.getMergeable(entry.kind.key, { since, whole }, call).catch((error: unknown) => {
      if (codeOf(error) !== 'CONFLICT') throw error
      return ORDINARY
    })
  }

  /**
   * Converts the store's answer to a value for the copy. Returns undefined if the answer consists of patches that
   * cannot be applied to the copy's base, so that the whole value must be fetched.
   */
  #interpret(entry: CopyEntry, answer: ChangesSince): Found | undefined {
    const isReported = answer !== undefined && 'restored' in answer
    const stored = isReported ? answer.restored : answer
    const wasLost = isReported || entry.state.base.isLost === true
    if (stored === undefined) return { ...schemaOf(entry), base: missing(entry.type), isRestored: wasLost }
    const type = this.#parse(entry, stored.type)
    if (type === undefined) return stored.type
    const next =
      stored.typeVersion === entry.kind.typeVersion
        ? this.#current(entry, type, stored)
        : migrated(this.#state, entry, type, stored)
    if (typeof next !== 'object') return next
    // Detect a restore by a lower version, or by a different value under the same version. Both checks also work with
    // an older store that has no history checksums.
    const { base } = entry.state
    const isOlder = stored.version < (base.revision?.version ?? 0)
    const isOther = stored.version === base.version && !entry.type.equals(base.value, next.value)
    const isRestored = wasLost || isOlder || isOther
    const stamps = 'changes' in stored ? stored.changes.map(({ stamp }) => stamp) : undefined
    return {
      ...schemaOf(entry),
      base: { ...next, ...originOf(stored, isRestored ? undefined : base, stamps) },
      isRestored,
    }
  }

  /** Reads a value of the copy's own type version. */
  #current(
    entry: CopyEntry,
    type: MergeType,
    stored: StoredValue | StoredChanges,
  ): Omit<Base, 'version'> | string | undefined {
    const union = type === entry.type ? type : unionOf(type, entry.type, 'wanted')
    if (union === undefined) return stored.type
    if ('changes' in stored && (!hasSameFields(union, entry.type) || entry.state.base.storedAs !== undefined))
      return undefined
    // The copy also adopts the store's order of record fields, because a store before state machine version vkv/7
    // requires the same order.
    if (union.name !== entry.type.name) this.#state.retype(entry, { type: union, typeVersion: stored.typeVersion })
    const { base } = entry.state
    if ('value' in stored)
      return {
        value: sharing(entry.type, base.value, entry.type.fromJson(readJson(stored.value))),
        size: stored.value.length,
      }
    // Apply the patches to the value as the store's type represents it. That type can lack fields that the copy has not
    // written to the store yet.
    let value = stored.changes.length === 0 ? base.value : convert(entry.type, type, base.value)
    for (const { patch } of stored.changes) value = applyPatch(type, value, patch)
    if (stored.changes.length > 0 && type.name !== entry.type.name)
      value = sharing(entry.type, base.value, convert(type, entry.type, value))
    return { value, size: derived(entry.type, base, value).size }
  }

  /** Returns undefined for a type that contains a custom type which this program does not have. */
  #parse(entry: CopyEntry, name: string): MergeType | undefined {
    try {
      return storedTypeOf(name, entry.type, this.#state.own)
    } catch (error) {
      if (!(error instanceof MergeError)) throw error
      return undefined
    }
  }
}

/** Reads a value of another type version, by the application's migration. */
function migrated(
  state: WorkspaceState,
  entry: CopyEntry,
  type: MergeType,
  stored: StoredValue | StoredChanges,
): Omit<Base, 'version'> | string | undefined {
  const { typeVersion } = stored
  if (entry.migrate === undefined || typeVersion > entry.kind.typeVersion) return stored.type
  if ('changes' in stored) return stored.changes.length === 0 ? entry.state.base : undefined
  // The migrated value will replace the store's value, so it must keep the record fields that this version of the
  // application does not know.
  const union = migratedType(type, entry.type)
  if (!hasSameFields(union, entry.type)) state.retype(entry, { type: union, typeVersion: entry.kind.typeVersion })
  const { base } = entry.state
  // If the stored type has the same fields as the copy's, it is the copy's type, whose views hide the removed fields.
  const migration = { from: { type: withAllFields(type), typeVersion }, to: schemaOf(entry), migrate: entry.migrate }
  const { value, ...marks } = migratedBase(migration, { value: type.fromJson(readJson(stored.value)) })
  const storedAs = { type: stored.type, typeVersion }
  return { ...sized(entry.type, sharing(entry.type, base.value, value)), ...marks, storedAs }
}

/**
 * Builds the Origin of a value that the store has at the given revision. The revision's history checksums are appended
 * to those of `previous`.
 */
export function originOf(
  { version, stamp, cluster }: Revision,
  previous: Origin | undefined,
  newStamps: readonly number[] = stamp === undefined || stamp === previous?.revision?.stamp ? [] : [stamp],
): Origin {
  if (version === 0) return { version }
  const known = previous?.stamps ?? []
  const stamps = newStamps.length === 0 ? known : [...known, ...newStamps].slice(-MAX_STAMPS)
  return { version, revision: { version, stamp, cluster }, stamps }
}
