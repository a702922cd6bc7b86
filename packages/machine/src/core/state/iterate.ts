// Iterators over the containers of the state whose entries are not stored in an ordinary way.

const ITERATOR_PROTOTYPE = Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object

/** An iterator that inherits the built-in helpers, such as `toArray`. */
class StateIterator {
  readonly #next: () => IteratorResult<unknown, undefined>

  constructor(next: () => IteratorResult<unknown, undefined>) {
    this.#next = next
  }

  next(): IteratorResult<unknown, undefined> {
    return this.#next()
  }
}
Object.setPrototypeOf(StateIterator.prototype, ITERATOR_PROTOTYPE)

export const iterate = <T>(next: () => IteratorResult<unknown, undefined>): MapIterator<T> =>
  new StateIterator(next) as unknown as MapIterator<T>
