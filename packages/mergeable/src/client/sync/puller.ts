// Moves a copy to the store's present value, with the copy's edits on top of it.
import type { Json } from '../../elements/element.ts'
import { MergeError } from '../../errors.ts'
import type { MergeAnswer } from '../../operation.ts'
import { type CopyEntry, type Remote, schemaOf } from '../copy/copy-entry.ts'
import { type Base, detached, missing } from '../copy/copy-state.ts'
import type { Call } from '../store/call.ts'
import { HELD, MERGED, ORDINARY, type SyncOutcome } from './outcomes.ts'
import type { Reader } from './reader.ts'
import { rebased } from './rebase.ts'
import { conflictsWith, deletedOutcome, restoredOutcome } from './resolution.ts'
import { baseOf } from '../copy/retype.ts'
import type { WorkspaceState } from '../storage/workspace-state.ts'

export class Puller {
  readonly #state: WorkspaceState
  readonly #reader: Reader

  constructor(state: WorkspaceState, reader: Reader) {
    this.#state = state
    this.#reader = reader
  }

  /** Fetches the store's value and reapplies the copy's edits on top of it. The copy must have no request in flight. */
  async pull(entry: CopyEntry, call: Call): Promise<SyncOutcome> {
    const found = await this.#reader.read(entry, call)
    if (typeof found === 'string') return { typeMismatch: found }
    const restored = this.checkRestored(entry, found)
    if (restored !== undefined) return restored
    const { type, state } = entry
    const now = baseOf(entry, found)
    if (isSameRevision(now, state.base)) return MERGED
    const isDeleted = now.version === 0 && !found.isRestored
    if (isDeleted && state.links.length > 0) return deletedOutcome(entry, found)
    try {
      const recovered = now.version === state.base.version ? state.recovered : undefined
      this.#state.set(entry, { ...rebased(type, state, 0, now, this.#state.stamps), recovered })
      entry.theirs = undefined
    } catch (error) {
      if (!(error instanceof MergeError)) throw error
      return { conflict: conflictsWith(entry, found, this.#state.stamps) }
    }
    return isDeleted ? { deleted: true } : MERGED
  }

  /**
   * Checks whether a restore has removed data from the store that the copy's base contains. If so, marks the base as
   * lost and returns the outcome `restored`.
   */
  checkRestored(entry: CopyEntry, remote: Remote): SyncOutcome | undefined {
    const { state } = entry
    const now = baseOf(entry, remote)
    // Recovered data can be merged only into the version for which it was recovered. After any other write to the key,
    // the data counts as lost again, because that write may have come from another copy that recovered the same data.
    const isOutdated = state.recovered !== undefined && (remote.isRestored || now.version !== state.base.version)
    if (isOutdated) {
      const base = detached(state.recovered, { ...state.base, revision: undefined, isLost: true })
      this.#state.set(entry, { ...state, base, recovered: undefined })
    } else if (!remote.isRestored) return undefined
    const { base } = entry.state
    if (entry.type.equals(base.value, now.value)) return undefined
    if (base.isLost !== true) this.#state.set(entry, { ...state, base: { ...detached(base, base), isLost: true } })
    return restoredOutcome(entry, remote, this.#state.stamps)
  }

  /** Returns the outcome for an answer of the store that is not `ok`. */
  async explain(entry: CopyEntry, answer: MergeAnswer, call: Call): Promise<SyncOutcome> {
    if ('refused' in answer) return { refused: answer.refused }
    if ('tooLarge' in answer) return { tooLarge: true }
    if ('changed' in answer || 'needLca' in answer) return { changed: true }
    if ('typeMismatch' in answer) return { typeMismatch: answer.typeMismatch?.type ?? ORDINARY }
    if (!('deleted' in answer || 'conflict' in answer)) return HELD
    const found = await this.#reader.read(entry, call)
    if (typeof found === 'string') return { typeMismatch: found }
    if (found.isRestored || entry.state.recovered !== undefined) {
      const restored = this.checkRestored(entry, found)
      if (restored !== undefined) return restored
    }
    if ('deleted' in answer || found.base.version === 0)
      return deletedOutcome(entry, { ...schemaOf(entry), base: missing(entry.type), isRestored: false })
    const conflict = conflictsWith(entry, { ...found, isRestored: false }, this.#state.stamps)
    if (conflict.length > 0) return { conflict }
    // The store's value has changed again since the store found the conflict, so the conflict cannot be reproduced
    // locally. Report the conflict as the store's answer describes it.
    const { path, message, sides } = answer.conflict
    const { base, current, incoming } = (sides ?? {}) as { base?: Json; current?: Json; incoming?: Json }
    return { conflict: [{ path, why: message, base, theirs: current, mine: incoming }] }
  }
}

function isSameRevision(a: Base, b: Base): boolean {
  const [x, y] = [a.revision, b.revision]
  return a.version === b.version && x?.stamp === y?.stamp && x?.cluster === y?.cluster && b.isUnverified !== true
}
