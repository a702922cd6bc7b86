// Arrays as commands saw them before log format 5 (see draft.ts).
import { isObject, StateError } from '../../data/data.ts'
import type { Wrapping } from './wrapping.ts'

export const legacyArray = (target: unknown[], draft: Wrapping): object => new Proxy(target, new Handler(target, draft))

class Handler implements ProxyHandler<unknown[]> {
  readonly #target: unknown[]
  readonly #draft: Wrapping

  constructor(target: unknown[], draft: Wrapping) {
    this.#target = target
    this.#draft = draft
  }

  get(target: unknown[], name: string | symbol): unknown {
    const index = indexOf(name)
    if (index !== undefined) return this.#draft.wrap(target[index], target)
    return this.#method(name) ?? Reflect.get(target, name)
  }

  getOwnPropertyDescriptor(target: unknown[], name: string | symbol): PropertyDescriptor | undefined {
    const found = Reflect.getOwnPropertyDescriptor(target, name)
    return found === undefined ? undefined : { ...found, value: this.#draft.wrap(found.value, target) }
  }

  set(target: unknown[], name: string | symbol, value: unknown): boolean {
    const index = indexOf(name)
    if (name === 'length') this.#setLength(Number(value))
    else if (index === undefined) throw new StateError(`${String(name)}: an array of the state has elements only`)
    else if (index >= target.length) {
      this.#setLength(index)
      this.#splice(index, 0, [value])
    } else {
      this.#draft.removed(target[index])
      target[index] = this.#draft.place(target, index, value)
    }
    return true
  }

  deleteProperty(_: unknown[], name: string | symbol): boolean {
    throw new StateError(`${String(name)}: an array of the state has no holes: use splice`)
  }

  defineProperty(_: unknown[], name: string | symbol): boolean {
    throw new StateError(`${String(name)}: an array of the state has elements only: assign one`)
  }

  preventExtensions(): boolean {
    throw new StateError('the state cannot be frozen')
  }

  #method(name: string | symbol): ((...args: unknown[]) => unknown) | undefined {
    const target = this.#target
    switch (name) {
      case 'push':
        return (...values) => (this.#splice(target.length, 0, values), target.length)
      case 'unshift':
        return (...values) => (this.#splice(0, 0, values), target.length)
      case 'pop':
        return () => (target.length === 0 ? undefined : this.#splice(target.length - 1, 1, [])[0])
      case 'shift':
        return () => this.#splice(0, 1, [])[0]
      case 'splice':
        return (...args) => {
          const start = Math.trunc(Number(args[0])) || 0
          const at = start < 0 ? Math.max(0, target.length + start) : Math.min(start, target.length)
          const count = args.length === 1 ? Infinity : Math.max(Math.trunc(Number(args[1])) || 0, 0)
          return this.#splice(at, count, args.slice(2))
        }
      case 'sort':
        return (compare) => this.#reorder((elements) => elements.sort(compare as () => number))
      case 'reverse':
        return () => this.#reorder((elements) => elements.reverse())
      default:
        return undefined
    }
  }

  #setLength(length: number): void {
    const current = this.#target.length
    if (!Number.isInteger(length) || length < 0 || length > 2 ** 32 - 1)
      throw new StateError(`${length} is no length of an array`)
    if (length < current) this.#splice(length, current - length, [])
    else if (length > current) this.#splice(current, 0, new Array(length - current).fill(undefined))
  }

  #splice(from: number, count: number, values: readonly unknown[]): unknown[] {
    const target = this.#target
    const removed = target.slice(from, from + count)
    for (const each of removed) this.#draft.removed(each)
    const placed = values.map((value, i) => this.#draft.place(target, from + i, value))
    // Prefer `push`, `shift` and `pop`, because `splice` copies a large array and they do not.
    if (from === target.length) target.push(...placed)
    else if (placed.length === 0 && removed.length === 1 && from === 0) target.shift()
    else if (placed.length === 0 && removed.length === 1 && from === target.length - 1) target.pop()
    else target.splice(from, count, ...placed)
    return removed.map((each) => this.#draft.wrap(each))
  }

  #reorder(order: (elements: unknown[]) => unknown[]): unknown {
    const target = this.#target
    const ordered = order([...target].map((each) => this.#draft.wrap(each, target)))
    for (const [i, each] of ordered.entries()) target[i] = isObject(each) ? this.#draft.unwrap(each) : each
    return this.#draft.wrap(target)
  }
}

function indexOf(name: string | symbol): number | undefined {
  if (typeof name === 'symbol') return undefined
  const index = Number(name)
  return index >= 0 && Number.isInteger(index) && String(index) === name ? index : undefined
}
