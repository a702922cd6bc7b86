// A copy-on-write array for the elements of a value that is being edited. The array is copied once per
// edit rather than once per change, and an array that the application has seen never changes.
import type { Element } from '../elements/element.ts'

export class ElementBuffer {
  #elements: readonly Element[]
  /** Set while the array is private to this buffer, and can be changed in place. */
  #private: Element[] | undefined

  constructor(value: readonly Element[]) {
    this.#elements = value
  }

  get length(): number {
    return this.#elements.length
  }

  at(position: number): Element | undefined {
    return this.#elements[position]
  }

  /** The present elements. Later changes do not affect the returned array. */
  get now(): readonly Element[] {
    this.#private = undefined
    return this.#elements
  }

  set now(value: readonly Element[]) {
    this.#private = undefined
    this.#elements = value
  }

  indexWhere(is: (element: Element) => boolean): number {
    return this.#elements.findIndex(is)
  }

  insert(element: Element, at: number): void {
    this.#writable().splice(at, 0, element)
  }

  /** Removes and returns the element at this position. */
  take(at: number): Element | undefined {
    if (at >= this.length) return undefined
    return this.#writable().splice(at, 1)[0]
  }

  #writable(): Element[] {
    if (this.#private === undefined) this.#elements = this.#private = [...this.#elements]
    return this.#private
  }
}
