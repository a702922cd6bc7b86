// Maps and Sets as commands saw them before log format 5 (see draft.ts).
import { illFormed, isAtom, isWellFormed, notAtom } from '../../data/data.ts'
import type { Wrapping } from './wrapping.ts'

function checkKey(key: unknown): void {
  if (typeof key === 'string' && !isWellFormed(key)) throw illFormed('', key)
  if (!isAtom(key)) throw notAtom('', key)
}

export class LegacyMap extends Map<unknown, unknown> {
  readonly #target: Map<unknown, unknown>
  readonly #draft: Wrapping

  constructor(target: Map<unknown, unknown>, draft: Wrapping) {
    super()
    this.#target = target
    this.#draft = draft
  }

  get #deleted(): Set<unknown> {
    return this.#draft.deletedSoFar(this.#target)
  }

  override get size(): number {
    return this.#target.size - this.#deleted.size
  }

  override has(key: unknown): boolean {
    return !this.#deleted.has(key) && this.#target.has(key)
  }

  override get(key: unknown): unknown {
    return this.#deleted.has(key) ? undefined : this.#draft.wrap(this.#target.get(key), this.#target)
  }

  override set(key: unknown, value: unknown): this {
    const target = this.#target
    checkKey(key)
    if (this.#deleted.delete(key)) target.delete(key)
    this.#draft.removed(target.get(key))
    target.set(key, this.#draft.place(target, key, value))
    return this
  }

  override delete(key: unknown): boolean {
    if (!this.has(key)) return false
    this.#draft.removed(this.#target.get(key))
    this.#draft.deletedFrom(this.#target).add(key)
    return true
  }

  override clear(): void {
    for (const key of this.keys()) this.delete(key)
  }

  override forEach(callback: (value: unknown, key: unknown, map: this) => void, self?: unknown): void {
    for (const [key, value] of this) callback.call(self, value, key, this)
  }

  override *entries(): MapIterator<[unknown, unknown]> {
    for (const key of this.keys()) yield [key, this.get(key)]
  }

  override *keys(): MapIterator<unknown> {
    if (this.size === 0) return
    for (const key of this.#target.keys()) if (!this.#deleted.has(key)) yield key
  }

  override *values(): MapIterator<unknown> {
    for (const key of this.keys()) yield this.get(key)
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries()
  }
}

export class LegacySet extends Set<unknown> {
  readonly #target: Set<unknown>
  readonly #draft: Wrapping

  constructor(target: Set<unknown>, draft: Wrapping) {
    super()
    this.#target = target
    this.#draft = draft
  }

  get #deleted(): Set<unknown> {
    return this.#draft.deletedSoFar(this.#target)
  }

  override get size(): number {
    return this.#target.size - this.#deleted.size
  }

  override has(value: unknown): boolean {
    return !this.#deleted.has(value) && this.#target.has(value)
  }

  override add(value: unknown): this {
    checkKey(value)
    if (this.#deleted.delete(value)) this.#target.delete(value)
    this.#target.add(value)
    return this
  }

  override delete(value: unknown): boolean {
    if (!this.has(value)) return false
    this.#draft.deletedFrom(this.#target).add(value)
    return true
  }

  override clear(): void {
    for (const value of this) this.delete(value)
  }

  override forEach(callback: (value: unknown, again: unknown, set: this) => void, self?: unknown): void {
    for (const value of this) callback.call(self, value, value, this)
  }

  override *values(): SetIterator<unknown> {
    if (this.size === 0) return
    for (const value of this.#target) if (!this.#deleted.has(value)) yield value
  }

  override keys(): SetIterator<unknown> {
    return this.values()
  }

  override *entries(): SetIterator<[unknown, unknown]> {
    for (const value of this.values()) yield [value, value]
  }

  override [Symbol.iterator](): SetIterator<unknown> {
    return this.values()
  }
}
