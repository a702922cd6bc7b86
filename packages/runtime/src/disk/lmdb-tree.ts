// Reads the B-tree pages of an lmdb environment with read(). lmdb reads through a memory map, so a bad sector, or a pointer
// that leads outside the file, kills the process with a signal. Here each is an error. The values have their own checksums.
import { read, readSync } from 'node:fs'
import { promisify } from 'node:util'
import { uninitialized } from '../process/node-bytes.ts'

// Layout of a page, little-endian: u64 number · u64 transaction · u16 · u16 flags · u16 end of the offsets · u16 begin of the nodes · offsets …
const FLAGS_AT = 18
const LOWER_AT = 20
const UPPER_AT = 22
const PAGE_HEADER_BYTES = 24
const BRANCH = 0x01
const LEAF = 0x02
// The layout of a node: u32 value size · u16 flags · u16 key size · key · value. In a branch page, the first six bytes
// are a page number.
const NODE_HEADER_BYTES = 8
const IN_PAGES_OF_ITS_OWN = 0x01
const IS_TABLE = 0x02
/** The offset of the root page number in the value that describes a table. */
const ROOT_AT = 40
const TABLE_BYTES = 48
const NO_PAGE = 0xffffffffffffffffn
/** lmdb's own limit. A deeper tree has a cycle. */
const MAX_DEPTH = 32

/** Thrown when an lmdb file is corrupt, or lacks transactions that lmdb had already committed. */
export class LmdbDamaged extends Error {}

export interface LmdbPages {
  readonly fd: number
  readonly pageSize: number
  readonly lastPage: number
}

export type LmdbNode = { readonly key: Buffer } & (
  | { readonly kind: 'branch' | 'table'; readonly page: bigint }
  /** A value that begins in `page`, after its header. */
  | { readonly kind: 'large'; readonly page: bigint; readonly size: number }
  | { readonly kind: 'small'; readonly value: Buffer }
)

/** A page of a tree. Its nodes are decoded on demand, because a search needs few of them. */
interface TreePage {
  readonly isBranch: boolean
  readonly count: number
  readonly nodeAt: (index: number) => LmdbNode
}

/** Throws an LmdbDamaged if anything in the tree with this root, or in its tables, would crash lmdb. */
export function checkTree(pages: LmdbPages, root: bigint): void {
  const waiting = [root]
  // Visiting more pages than exist means that there is a cycle.
  for (let seen = 0; waiting.length > 0; seen++) {
    const number = waiting.pop()!
    if (number === NO_PAGE) continue
    if (seen > pages.lastPage) throw new LmdbDamaged(`page ${number} is outside the file`)
    const { count, nodeAt } = readPage(pages, number)
    for (let i = 0; i < count; i++) {
      const node = nodeAt(i)
      if (node.kind === 'branch' || node.kind === 'table') waiting.push(node.page)
    }
  }
}

/** Yields the entries of a tree in the order of their keys, beginning with the first that is not below `start`. */
export function* entriesFrom(pages: LmdbPages, root: bigint, start?: Buffer, depth = 0): Generator<LmdbNode, void> {
  if (root === NO_PAGE) return
  if (depth > MAX_DEPTH) throw new LmdbDamaged(`page ${root} is damaged`)
  const page = readPage(pages, root)
  for (let i = start === undefined ? 0 : indexOf(page, start); i < page.count; i++) {
    const node = page.nodeAt(i)
    if (node.kind === 'branch') yield* entriesFrom(pages, node.page, start, depth + 1)
    else yield node
  }
}

/** Returns the index of the first entry that is not below `key`, or of the first branch that may lead to such an entry. */
function indexOf({ isBranch, count, nodeAt }: TreePage, key: Buffer): number {
  // The first node of a branch page has no key.
  let low = isBranch ? 1 : 0
  for (let high = count; low < high;) {
    const middle = (low + high) >> 1
    if (nodeAt(middle).key.compare(key) < 0) low = middle + 1
    else high = middle
  }
  return isBranch ? low - 1 : low
}

/** Returns a copy of the value of an entry. */
export function readValue({ fd, pageSize }: LmdbPages, node: LmdbNode): Uint8Array {
  if (node.kind === 'small') return new Uint8Array(node.value)
  if (node.kind !== 'large') throw new LmdbDamaged(`the entry that refers to page ${node.page} has no value`)
  const value = uninitialized(node.size)
  const length = readSync(fd, value, 0, node.size, Number(node.page) * pageSize + PAGE_HEADER_BYTES)
  // A read ends early before a bad sector, and at the end of the file.
  if (length < node.size) throw new LmdbDamaged(`the value in page ${node.page} cannot be read completely`)
  return value
}

/** Whether the first page of an entry's value is intact. It is read in the thread pool, because it may not be cached. */
export async function hasIntactHead({ fd, pageSize }: LmdbPages, node: LmdbNode): Promise<boolean> {
  if (node.kind !== 'large') return true
  const page = Buffer.alloc(pageSize)
  try {
    await promisify(read)(fd, page, 0, pageSize, Number(node.page) * pageSize)
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    return false
  }
  return page.readBigUInt64LE(0) === node.page
}

function readPage({ fd, pageSize, lastPage }: LmdbPages, number: bigint): TreePage {
  if (number > BigInt(lastPage)) throw new LmdbDamaged(`page ${number} is outside the file`)
  const page = Buffer.alloc(pageSize)
  readSync(fd, page, 0, pageSize, Number(number) * pageSize)
  const check = (isValid: boolean): void => {
    if (!isValid) throw new LmdbDamaged(`page ${number} is damaged`)
  }
  const kind = page.readUInt16LE(FLAGS_AT) & (BRANCH | LEAF)
  const lower = page.readUInt16LE(LOWER_AT)
  const upper = page.readUInt16LE(UPPER_AT)
  check(page.readBigUInt64LE(0) === number && (kind === BRANCH || kind === LEAF))
  check(lower <= upper && upper <= pageSize - PAGE_HEADER_BYTES)
  const nodeAt = (i: number): LmdbNode => {
    const at = PAGE_HEADER_BYTES + page.readUInt16LE(PAGE_HEADER_BYTES + 2 * i)
    check(at + NODE_HEADER_BYTES <= pageSize)
    const valueAt = at + NODE_HEADER_BYTES + page.readUInt16LE(at + 6)
    check(valueAt <= pageSize)
    const key = page.subarray(at + NODE_HEADER_BYTES, valueAt)
    if (kind === BRANCH) return { kind: 'branch', key, page: BigInt(page.readUIntLE(at, 6)) }
    const size = page.readUInt32LE(at)
    const flags = page.readUInt16LE(at + 4)
    if ((flags & IN_PAGES_OF_ITS_OWN) !== 0) {
      check(valueAt + 8 <= pageSize)
      const first = page.readBigUInt64LE(valueAt)
      check(first + BigInt(Math.ceil((PAGE_HEADER_BYTES + size) / pageSize)) <= BigInt(lastPage) + 1n)
      return { kind: 'large', key, page: first, size }
    }
    check(valueAt + size <= pageSize)
    if ((flags & IS_TABLE) === 0) return { kind: 'small', key, value: page.subarray(valueAt, valueAt + size) }
    check(size >= TABLE_BYTES)
    return { kind: 'table', key, page: page.readBigUInt64LE(valueAt + ROOT_AT) }
  }
  return { isBranch: kind === BRANCH, count: lower >> 1, nodeAt }
}
