// A repeated field whose elements are too many to hold. They are read page by page while the response is sent.
import protobuf, { type Reader } from 'protobufjs/minimal.js'

export class PagedList<T> {
  readonly encodedBytes: number
  /** Yields the elements in protobuf, each with its length and a tag of one byte. */
  readonly encodedPages: () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  readonly #decode: (r: Reader) => T

  /** `decode` reads an element from its length on. */
  constructor(encodedBytes: number, encodedPages: PagedList<T>['encodedPages'], decode: (r: Reader) => T) {
    this.encodedBytes = encodedBytes
    this.encodedPages = encodedPages
    this.#decode = decode
  }

  async *pages(): AsyncGenerator<T[]> {
    for await (const page of this.encodedPages()) {
      const elements: T[] = []
      for (const r = protobuf.Reader.create(page); r.pos < r.len;) elements.push(this.#decode(r.skip(1)))
      yield elements
    }
  }

  /** Yields the encoded pages as the field that has this tag. */
  async *withTag(tag: number): AsyncGenerator<Uint8Array> {
    for await (const page of this.encodedPages()) {
      for (const r = protobuf.Reader.create(page); r.pos < r.len && page[r.pos] !== tag;) {
        page[r.pos] = tag
        r.skip(1).skip(r.uint32())
      }
      yield page
    }
  }

  map<U>(convert: (element: T) => U): PagedList<U> {
    return new PagedList(this.encodedBytes, this.encodedPages, (r) => convert(this.#decode(r)))
  }
}

/** A part of an encoded message: its bytes, or their number and a way to produce them later. */
export type Part = Uint8Array | { readonly length: number; read(): AsyncIterable<Uint8Array> }

export function lengthOf(parts: readonly Part[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}
