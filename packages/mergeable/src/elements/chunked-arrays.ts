// The value of a long text or list is an array, but all algorithms work on a form whose versions share their unchanged
// chunks. Filling an array takes linear time, so it is filled only if something reads it.

/** Returns the functions that convert between immutable arrays and their chunked form, called their source. */
export function chunkedArrays<Source extends { readonly chunks: readonly unknown[] }, Element>(
  toSource: (array: readonly Element[]) => Source,
  toElements: (source: Source) => Element[],
) {
  const key = Symbol('the source of an array')
  /** The sources of ordinary arrays. */
  const sources = new WeakMap<readonly Element[], Source>()
  /** Returns the source of an array if `arrayOf` has deferred filling it. */
  const deferredSourceOf = (array: readonly unknown[]): Source | undefined =>
    Reflect.get(array, key) as Source | undefined
  return {
    deferredSourceOf,
    sourceOf(this: void, array: readonly Element[]): Source {
      let source = deferredSourceOf(array) ?? sources.get(array)
      if (source === undefined) sources.set(array, (source = toSource(array)))
      return source
    },
    arrayOf(this: void, source: Source): readonly Element[] {
      if (source.chunks.length > 1) return new Proxy(newTarget<Element>(), new DeferredArray(key, source, toElements))
      const array = toElements(source)
      sources.set(array, source)
      return array
    },
  }
}

const INSPECT = Symbol.for('nodejs.util.inspect.custom')
const SHOW_ELEMENTS = {
  value(this: unknown[]): unknown[] {
    return this.slice()
  },
}

/** Node logs the target of a proxy without asking its handler, so an unfilled target would be shown as empty. */
const newTarget = <Element>(): Element[] => Object.defineProperty([], INSPECT, SHOW_ELEMENTS)

class DeferredArray<Source, Element> implements ProxyHandler<Element[]> {
  readonly #key: symbol
  readonly #source: Source
  readonly #elementsOf: (source: Source) => Element[]

  constructor(key: symbol, source: Source, elementsOf: (source: Source) => Element[]) {
    this.#key = key
    this.#source = source
    this.#elementsOf = elementsOf
  }

  get(array: Element[], name: string | symbol): unknown {
    return name === this.#key ? this.#source : Reflect.get(this.#filled(array), name)
  }

  has(array: Element[], name: string | symbol): boolean {
    return Reflect.has(this.#filled(array), name)
  }

  ownKeys(array: Element[]): (string | symbol)[] {
    return Reflect.ownKeys(this.#filled(array))
  }

  getOwnPropertyDescriptor(array: Element[], name: string | symbol): PropertyDescriptor | undefined {
    return Reflect.getOwnPropertyDescriptor(this.#filled(array), name)
  }

  preventExtensions(array: Element[]): boolean {
    return Reflect.preventExtensions(this.#filled(array))
  }

  #filled(array: Element[]): Element[] {
    if (array.length === 0) for (const element of this.#elementsOf(this.#source)) array.push(element)
    return array
  }
}
