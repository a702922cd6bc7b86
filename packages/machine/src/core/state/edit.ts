// The change from one committed state to the next: a new root, and edits of the containers that are updated in place.
import { elementsOf, propertiesOf, putEntry } from './stored.ts'

/** These numbers are part of the log format. */
export const EDIT = {
  put: 0,
  delete: 1,
  clear: 2,
  /** Shortens an array to the length `key`. */
  truncate: 3,
  /** Removes elements from the start of an array until it has the length `key`. */
  shift: 4,
} as const

export interface Edit {
  /** A Map, a Set, a large object or a large array of the committed state. */
  readonly container: object
  readonly kind: number
  readonly key: unknown
  readonly value: unknown
}

export interface Change {
  readonly root: object
  /** The edits of one container must be applied in this order. */
  readonly edits: readonly Edit[]
}

type Backing = unknown[] | Map<unknown, unknown> | Set<unknown>

/** Returns the object that holds the entries of an editable container. */
export const backingOf = (container: object): Backing =>
  Array.isArray(container) ? elementsOf(container) : (propertiesOf(container) ?? (container as Backing))

/** Cannot fail. Applying the same edit twice in a row has no further effect, so an interrupted call can be repeated. */
export function applyEdit(backing: Backing, { kind, key, value }: Edit): void {
  if (Array.isArray(backing)) {
    const at = key as number
    if (kind === EDIT.put) backing[at] = value
    else if (kind === EDIT.truncate) backing.length = at
    else if (backing.length === at + 1) backing.shift()
    else backing.splice(0, backing.length - at)
    return
  }
  const native = backing instanceof Map ? Map.prototype : Set.prototype
  if (kind === EDIT.put) putEntry(backing, key, value)
  else if (kind === EDIT.delete) native.delete.call(backing, key)
  else native.clear.call(backing)
}
