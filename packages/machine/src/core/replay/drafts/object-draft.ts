// Plain objects as commands saw them before log format 5 (see draft.ts).
import { putOwn, StateError } from '../../data/data.ts'
import type { Wrapping } from './wrapping.ts'

type Properties = Record<string, unknown>

export const legacyObject = (target: Properties, draft: Wrapping): object => new Proxy(target, new Handler(draft))

class Handler implements ProxyHandler<Properties> {
  readonly #draft: Wrapping
  #deleted: Set<string | symbol> | undefined

  constructor(draft: Wrapping) {
    this.#draft = draft
  }

  get(target: Properties, name: string | symbol): unknown {
    if (typeof name === 'symbol' || !Object.hasOwn(target, name)) return Reflect.get(target, name)
    return this.#isDeleted(name) ? undefined : this.#draft.wrap(target[name], target)
  }

  has(target: Properties, name: string | symbol): boolean {
    return Reflect.has(target, name) && !this.#isDeleted(name)
  }

  ownKeys(target: Properties): (string | symbol)[] {
    return Reflect.ownKeys(target).filter((name) => !this.#isDeleted(name))
  }

  getOwnPropertyDescriptor(target: Properties, name: string | symbol): PropertyDescriptor | undefined {
    const found = this.#isDeleted(name) ? undefined : Reflect.getOwnPropertyDescriptor(target, name)
    return found === undefined ? undefined : { ...found, value: this.#draft.wrap(found.value, target) }
  }

  set(target: Properties, name: string | symbol, value: unknown): boolean {
    if (typeof name === 'symbol') throw new StateError('symbols cannot be names in the state')
    if (this.#deleted?.delete(name) === true) delete target[name]
    if (Object.hasOwn(target, name)) this.#draft.removed(target[name])
    putOwn(target, name, this.#draft.place(target, name, value))
    return true
  }

  deleteProperty(target: Properties, name: string | symbol): boolean {
    if (typeof name === 'symbol' || !Object.hasOwn(target, name) || this.#isDeleted(name)) return true
    this.#draft.removed(target[name])
    this.#deleted ??= this.#draft.deletedFrom(target)
    this.#deleted.add(name)
    return true
  }

  defineProperty(_: Properties, name: string | symbol): boolean {
    throw new StateError(`${String(name)}: the state has plain properties only: assign a value`)
  }

  preventExtensions(): boolean {
    throw new StateError('the state cannot be frozen')
  }

  #isDeleted(name: string | symbol): boolean {
    return this.#deleted?.has(name) === true
  }
}
