// Reads the tables of an lmdb environment from its file, without lmdb (PROTOCOL 7 V6). It writes nothing, and a bad sector
// is an error instead of a signal.
//
// lmdb leaves the pages of the newest transaction alone while it writes the next one. A read is therefore consistent if it
// does not yield to the event loop, from which transactions begin.
import { closeSync, openSync } from 'node:fs'
import { lmdbPaths, newestTables } from './lmdb-file.ts'
import { lmdbLibrary, type LmdbKey } from './lmdb-library.ts'
import { entriesFrom, hasIntactHead, readValue, type LmdbNode, type LmdbPages } from './lmdb-tree.ts'

export type { LmdbKey }

/** The keys with start ≤ key < end. */
export interface LmdbRange {
  readonly start?: LmdbKey
  readonly end?: LmdbKey
  readonly limit?: number
}

/**
 * A table of byte strings in key order. Reads see all durable commits, and may see one that is about to be reported as
 * durable. They throw if the file is damaged or cannot be read.
 */
export interface LmdbTableReader {
  /** Returns a copy of the key's value, or undefined if the key does not exist. */
  get(key: LmdbKey): Uint8Array | undefined
  /** The values are copies. */
  range(range?: LmdbRange): { key: LmdbKey; value: Uint8Array }[]
  keys(range?: LmdbRange): LmdbKey[]
  /**
   * The keys that the range has at the time of the call, except those whose removal could kill the process, because lmdb
   * would read a damaged page of the value. The values must not change meanwhile.
   */
  removableKeys(range: LmdbRange): Promise<LmdbKey[]>
}

/** The file at `path` must have been checked. */
export class LmdbReader {
  readonly #fd: number

  constructor(path: string) {
    this.#fd = openSync(lmdbPaths(path).data, 'r')
  }

  table(name: string): LmdbTableReader {
    const keyValueToBuffer = (key: LmdbKey): Buffer => Buffer.from(lmdbLibrary().keyValueToBuffer(key))
    const get = (key: LmdbKey): Uint8Array | undefined => {
      const wanted = keyValueToBuffer(key)
      const { pages, root } = this.#treeOf(name)
      for (const node of root === undefined ? [] : entriesFrom(pages, root, wanted))
        return node.key.equals(wanted) ? readValue(pages, node) : undefined
      return undefined
    }
    const ofRange = <T>(range: LmdbRange, use: (pages: LmdbPages, node: LmdbNode) => T): T[] => {
      const [start, end] = [range.start, range.end].map((key) => (key === undefined ? key : keyValueToBuffer(key)))
      const { pages, root } = this.#treeOf(name)
      const found: T[] = []
      for (const node of root === undefined ? [] : entriesFrom(pages, root, start)) {
        if (found.length === range.limit || (end !== undefined && node.key.compare(end) >= 0)) break
        found.push(use(pages, node))
      }
      return found
    }
    return {
      get,
      range: (range = {}) => ofRange(range, (pages, node) => ({ key: keyOf(node), value: readValue(pages, node) })),
      keys: (range = {}) => ofRange(range, (_, node) => keyOf(node)),
      async removableKeys(range) {
        const keys: LmdbKey[] = []
        for (const { pages, node } of ofRange(range, (pages, node) => ({ pages, node })))
          if (await hasIntactHead(pages, node)) keys.push(keyOf(node))
        return keys
      },
    }
  }

  close(): void {
    closeSync(this.#fd)
  }

  /** A table that has never been created has no root. */
  #treeOf(name: string): { readonly pages: LmdbPages; readonly root: bigint | undefined } {
    const { pages, root } = newestTables(this.#fd)
    // The stored name of a table ends with a zero byte.
    for (const node of entriesFrom(pages, root))
      if (node.kind === 'table' && node.key.toString() === `${name}\0`) return { pages, root: node.page }
    return { pages, root: undefined }
  }
}

const keyOf = ({ key }: LmdbNode): LmdbKey => lmdbLibrary().bufferToKeyValue(Buffer.from(key))
