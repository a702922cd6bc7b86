// The behavior of commands in log formats before 5, reproduced with all its faults. Old entries must replay to the
// state that their callers saw, and a new member must compute the same state as older members of its group. This layer
// wraps the views of a Transaction, which provides atomicity. Do not correct or reword anything here: the error
// messages are part of the replicated state.
import { sameBytes } from '@coppice/protocol'
import { copyBytes } from '../../data/bytes.ts'
import { copyOf } from '../../data/copy.ts'
import { illFormed, isObject, isWellFormed, notData, putOwn, StateError, type Data } from '../../data/data.ts'
import { dateOf, isDate } from '../../data/dates.ts'
import { legacyArray } from './array-draft.ts'
import { LegacyMap, LegacySet } from './collection-drafts.ts'
import { legacyObject } from './object-draft.ts'

type Container = unknown[] | Record<string, unknown> | Map<unknown, unknown>

interface Placement {
  readonly container: Container
  readonly key: unknown
  readonly value: object
}

const NOTHING_DELETED = new Set<unknown>()

export class LegacyDraft {
  readonly #wrappers = new Map<object, object>()
  readonly #targets = new Map<object, object>()
  readonly #leaves: { readonly original: Date | Uint8Array; readonly copy: Date | Uint8Array }[] = []
  /** The keys that are deleted when the command ends, by container. */
  readonly #deleted = new Map<object, Set<unknown>>()
  readonly #withoutDeleted = new Map<object, object>()
  readonly #placements: Placement[] = []
  /** The objects that the command has created. */
  readonly #fresh = new Set<object>()
  /** For each object, the number of places in the state that refer to it. The default is 1. */
  readonly #positions = new Map<object, number>()

  /** Returns the wrapper that the command sees for `value`, which was read from `container`. */
  wrap(value: unknown, container?: object): unknown {
    if (!isObject(value)) return value
    if (container !== undefined && this.#fresh.has(container)) this.#fresh.add(value)
    let wrapper = this.#wrappers.get(value)
    if (wrapper !== undefined) return wrapper
    wrapper = this.#newWrapper(value)
    this.#wrappers.set(value, wrapper)
    this.#targets.set(wrapper, value)
    return wrapper
  }

  readonly unwrap = (value: object): object => this.#targets.get(value) ?? value

  /** Records that the command assigns `value`, and returns the value to put into the container. */
  place(container: Container, key: unknown, value: unknown): unknown {
    if (typeof value === 'function' || typeof value === 'symbol') throw notData(String(key), value)
    if (typeof key === 'string' && !isWellFormed(key)) throw illFormed('', key)
    if (typeof value === 'string' && !isWellFormed(value)) throw illFormed(String(key), value)
    if (!isObject(value)) return value
    const target = this.unwrap(value)
    if (target === value && !this.#fresh.has(target)) {
      this.#fresh.add(target)
      this.#positions.set(target, 0)
    }
    this.#positions.set(target, (this.#positions.get(target) ?? 1) + 1)
    this.#placements.push({ container, key, value: target })
    return target
  }

  removed(value: unknown): void {
    if (isObject(value)) this.#positions.set(value, (this.#positions.get(value) ?? 1) - 1)
  }

  /** Returns the set of keys to delete from `container` when the command ends. */
  deletedFrom<T>(container: object): Set<T> {
    if (!this.#deleted.has(container)) this.#deleted.set(container, new Set())
    return this.#deleted.get(container) as Set<T>
  }

  /**
   * Returns the keys that the command has deleted from `container`. Unlike `deletedFrom`, it does not add the container
   * to `#deleted`, because the order of that map affects the resulting state.
   */
  deletedSoFar(container: object): Set<unknown> {
    return this.#deleted.get(container) ?? NOTHING_DELETED
  }

  copy(value: unknown, path: string): Data {
    return copyOf(value, path, this.#visible)
  }

  /** Completes the command's writes. Throws if the command has stored an invalid value. */
  finish(): void {
    for (const { original, copy } of this.#leaves) {
      const isSame = isDate(original)
        ? Object.is(original.getTime(), (copy as Date).getTime())
        : sameBytes(original, copy as Uint8Array)
      const kind = `an instance of ${copy.constructor.name}`
      if (!isSame) throw new StateError(`${kind} of the state was changed in place: put a new one there`)
    }
    for (const placement of this.#placements) this.#separate(placement)
    for (const [container, keys] of this.#deleted)
      for (const key of keys) {
        if (container instanceof Map || container instanceof Set) container.delete(key)
        else delete (container as Record<string, unknown>)[key as string]
      }
  }

  /**
   * Replaces an assigned object by a copy if the command created the object, or if the state refers to it in several
   * places.
   */
  #separate({ container, key, value }: Placement): void {
    const isList = Array.isArray(container)
    const current =
      container instanceof Map ? container.get(key) : (container as Record<string, unknown>)[key as string]
    const at = current === value || !isList ? key : container.indexOf(value)
    if (isList ? at === -1 : current !== value) return
    const positions = this.#positions.get(value) ?? 1
    if (!this.#fresh.has(value) && positions <= 1) return
    this.#positions.set(value, positions - 1)
    const copy = this.copy(value, String(key))
    if (container instanceof Map) container.set(at, copy)
    else putOwn(container as Record<string, unknown>, at as string, copy)
  }

  /** Returns the contents of a wrapper without the keys that the command has deleted. */
  readonly #visible = (value: object): object => {
    const target = this.unwrap(value)
    const deleted = this.#deleted.get(target)
    if (deleted === undefined || deleted.size === 0) return target
    // Each container is filtered once, so that cycles are still detected.
    if (!this.#withoutDeleted.has(target)) this.#withoutDeleted.set(target, without(target, deleted))
    return this.#withoutDeleted.get(target)!
  }

  #newWrapper(value: object): object {
    if (Array.isArray(value)) return legacyArray(value, this)
    if (value instanceof Map) return new LegacyMap(value, this)
    if (value instanceof Set) return new LegacySet(value, this)
    if (!(isDate(value) || value instanceof Uint8Array)) return legacyObject(value as Record<string, unknown>, this)
    const copy = isDate(value) ? dateOf(value.getTime()) : copyBytes(value)
    this.#leaves.push({ original: value, copy })
    return copy
  }
}

function without(container: object, keys: ReadonlySet<unknown>): object {
  if (container instanceof Map) return new Map([...container].filter(([key]) => !keys.has(key)))
  if (container instanceof Set) return new Set([...container].filter((key) => !keys.has(key)))
  return Object.fromEntries(Object.entries(container).filter(([name]) => !keys.has(name)))
}
