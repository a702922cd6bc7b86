// The reading side of a proxy that stands for an array: a draft, or a stored array that cannot simply be frozen.
// Through a proxy, every index is converted to a string and back, so the common methods read the elements directly.
import { dataProperty, keyOf } from './properties.ts'
import { iterate } from './iterate.ts'

/** The contents of the array that the proxy `view` stands for. */
export interface Elements {
  readonly view: object
  readonly length: number
  /** Returns the element that user code sees at `index`. */
  element(index: number): unknown
  /** False for a hole. */
  hasElement(index: number): boolean
}

/**
 * The empty target that all these proxies share (see TARGET in object-draft.ts). It is an array, so that
 * `Array.isArray` accepts the proxy.
 */
export const ARRAY_TARGET: object = Object.assign([], {
  [Symbol.for('nodejs.util.inspect.custom')](this: unknown[]): unknown {
    return this.slice()
  },
})

/** The property through which a proxy exposes its Elements. */
const ELEMENTS = Symbol('elements')

const keyOfName = (name: string | symbol): string | symbol | number => (typeof name === 'string' ? keyOf(name) : name)

/** `methods` is READING_METHODS, or an object that inherits from it. */
export function getProperty(array: Elements, name: string | symbol, receiver: unknown, methods: object): unknown {
  if (name === 'length') return array.length
  if (name === ELEMENTS) return array
  const key = keyOfName(name)
  return typeof key === 'number' ? array.element(key) : Reflect.get(methods, key, receiver)
}

export function hasProperty(array: Elements, name: string | symbol): boolean {
  const key = keyOfName(name)
  return typeof key === 'number' ? array.hasElement(key) : key in Array.prototype
}

export function propertyNames(array: Elements): string[] {
  const names: string[] = []
  for (let i = 0; i < array.length; i++) if (array.hasElement(i)) names.push(String(i))
  return [...names, 'length']
}

export function describeProperty(array: Elements, name: string | symbol): PropertyDescriptor | undefined {
  if (name === 'length') return { value: array.length, writable: true, enumerable: false, configurable: false }
  const key = keyOfName(name)
  return typeof key === 'number' && array.hasElement(key) ? dataProperty(array.element(key)) : undefined
}

/**
 * Returns an array method that calls `run` if `this` is one of these proxies and `accepts` the arguments. Otherwise it
 * calls the built-in method.
 */
export function shortcut<Source extends Elements = Elements>(
  name: keyof unknown[],
  run: (array: Source, args: unknown[]) => unknown,
  accepts: (args: unknown[], array: Elements) => boolean = () => true,
): PropertyDescriptor {
  const native = Array.prototype[name] as (...args: unknown[]) => unknown
  return dataProperty(function (this: unknown, ...args: unknown[]) {
    const array = (this as { [ELEMENTS]?: Source } | undefined)?.[ELEMENTS]
    return array !== undefined && array.view === this && accepts(args, array)
      ? run(array, args)
      : native.apply(this, args)
  })
}

type Callback = (...args: unknown[]) => unknown

const hasCallback = (args: unknown[]): boolean => typeof args[0] === 'function'

/**
 * Returns a method that behaves like the built-in `name`. `run` gets a function that passes the result of the caller's
 * callback for each element to `visit`, until `visit` returns true, and returns that element's index or -1.
 */
function scan(
  name: 'some' | 'every' | 'find' | 'findIndex' | 'forEach' | 'filter' | 'map',
  run: (until: (visit: (result: unknown, element: unknown, i: number) => unknown) => number, length: number) => unknown,
): PropertyDescriptor {
  const visitsHoles = name === 'find' || name === 'findIndex'
  const method = (array: Elements, [callback, thisArg]: unknown[]): unknown => {
    const { length, view } = array
    return run((visit) => {
      for (let i = 0; i < length; i++) {
        if (!array.hasElement(i) && !visitsHoles) continue
        const element = array.element(i)
        if (visit((callback as Callback).call(thisArg, element, i, view), element, i)) return i
      }
      return -1
    }, length)
  }
  return shortcut(name, method, hasCallback)
}

function reduce(array: Elements, [callback, initial]: unknown[]): unknown {
  const { length, view } = array
  let result = initial
  for (let i = 0; i < length; i++)
    if (array.hasElement(i)) result = (callback as Callback)(result, array.element(i), i, view)
  return result
}

function indexOf(array: Elements, [wanted]: unknown[]): number {
  for (let i = 0, { length } = array; i < length; i++) if (array.element(i) === wanted) return i
  return -1
}

/** The search for `undefined` or NaN, in which `indexOf` and `includes` differ, is left to the built-in methods. */
const isPlainSearch = (args: unknown[]): boolean => args.length === 1 && args[0] !== undefined && !Number.isNaN(args[0])

function slice(array: Elements, args: unknown[]): unknown[] {
  const { length } = array
  const clamped = (at: number): number => (at < 0 ? Math.max(0, length + at) : Math.min(at, length))
  const [start = 0, end = length] = (args as number[]).map(clamped)
  const copy = new Array<unknown>(Math.max(0, end - start))
  for (let i = start; i < end; i++) if (array.hasElement(i)) copy[i - start] = array.element(i)
  return copy
}

function iterator(name: 'values' | 'entries'): PropertyDescriptor {
  return shortcut(name, (array) => {
    let next = 0
    return iterate(() => {
      const index = next
      const done = index >= array.length
      next = done ? Infinity : index + 1
      const value = done ? undefined : name === 'values' ? array.element(index) : [index, array.element(index)]
      return { value, done } as IteratorResult<unknown, undefined>
    })
  })
}

export const READING_METHODS = Object.create(Array.prototype, {
  some: scan('some', (until) => until((result) => result) >= 0),
  every: scan('every', (until) => until((result) => !result) < 0),
  findIndex: scan('findIndex', (until) => until((result) => result)),
  forEach: scan('forEach', (until) => void until(() => false)),
  find: scan('find', (until) => {
    let last: unknown
    return until((result, element) => ((last = element), result)) < 0 ? undefined : last
  }),
  filter: scan('filter', (until) => {
    const kept: unknown[] = []
    until((result, element) => void (result && kept.push(element)))
    return kept
  }),
  map: scan('map', (until, length) => {
    const results = new Array<unknown>(length)
    until((result, _, i) => void (results[i] = result))
    return results
  }),
  reduce: shortcut('reduce', reduce, (args) => hasCallback(args) && args.length > 1),
  indexOf: shortcut('indexOf', indexOf, isPlainSearch),
  includes: shortcut('includes', (array, args) => indexOf(array, args) >= 0, isPlainSearch),
  slice: shortcut('slice', slice, (args) => args.every(Number.isInteger)),
  toSorted: shortcut('toSorted', (array, [compare]) => slice(array, []).toSorted(compare as never)),
  entries: iterator('entries'),
  values: iterator('values'),
  [Symbol.iterator]: iterator('values'),
}) as object
