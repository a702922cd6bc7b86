// Plans the step that reverts a key, from its past and current state. Each step is conditional on the current version,
// so that it never overwrites a later write.
import type { KeyChange, PastEntry } from '@coppice/vkv'

type Change = KeyChange<Uint8Array, Uint8Array>

export type UndoStep = {
  readonly key: Uint8Array
  /** The key's current version, or 0 if it is missing. */
  readonly ifVersion: number
} & (
  | { readonly kind: 'delete' }
  | {
      /** `restore` if the key is missing now, and `change` if it exists and must be overwritten. */
      readonly kind: 'restore' | 'change'
      readonly value: Uint8Array
      /** Whether the old value is shorter than the current one. */
      readonly shrinks: boolean
      /** The time from the creation of the plan until the key expires, or undefined if it has no ttl. */
      readonly endsInMs?: number | undefined
      readonly session?: number | undefined
      readonly mergeable?: PastEntry<Uint8Array>['mergeable']
    }
)
/** A key that is not reverted, with the reason. */
export interface LeftAlone {
  readonly key: Uint8Array
  readonly why: string
}

export function stepFor({ key, before, now }: Change): UndoStep | LeftAlone {
  // The key of a live session signals that a process is alive now, so it must not be reverted.
  if (now?.session?.lives === true) return { key, why: 'the key belongs to an active session' }
  if (before?.session?.lives === false) return { key, why: 'the key belonged to a session that has ended' }
  if (before?.endsInMs === 0) return { key, why: "the key's ttl has expired" }
  const ifVersion = now?.version ?? 0
  if (before === undefined) return { key, kind: 'delete', ifVersion }
  if (now !== undefined && now.mergeable?.type !== before.mergeable?.type)
    return { key, why: `the key has ${typeOf(now)} now, but had ${typeOf(before)} before; delete the key first` }
  const { value, endsInMs, mergeable } = before
  const kind = now === undefined ? 'restore' : 'change'
  const shrinks = value.length < (now?.value.length ?? 0)
  return { key, kind, ifVersion, value, shrinks, endsInMs, session: before.session?.id, mergeable }
}

export function isLeftAlone(step: UndoStep | LeftAlone): step is LeftAlone {
  return 'why' in step
}

function typeOf({ mergeable }: PastEntry<Uint8Array>): string {
  return mergeable === undefined ? 'an ordinary value' : `a mergeable value (${mergeable.type})`
}
