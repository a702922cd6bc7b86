// Walks the B-tree pages of an lmdb environment in the same way as lmdb, and finds pointers that lead outside the file.
// lmdb-js 3.5 would follow such a pointer and kill the process with a signal. The values have their own checksums and
// are not read here.
import { readSync } from 'node:fs'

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

export interface LmdbPages {
  readonly fd: number
  readonly pageSize: number
  readonly lastPage: number
}

/** Describes the corruption in the tree with this root, or returns undefined if nothing would crash lmdb. */
export function treeProblem(pages: LmdbPages, root: bigint): string | undefined {
  if (root === NO_PAGE) return undefined
  const bytes = Buffer.alloc(pages.pageSize)
  const waiting = [root]
  // Visiting more pages than exist means that there is a cycle.
  for (let seen = 0; waiting.length > 0; seen++) {
    const number = waiting.pop()!
    if (number > BigInt(pages.lastPage) || seen > pages.lastPage) return `page ${number} is outside the file`
    readSync(pages.fd, bytes, 0, pages.pageSize, Number(number) * pages.pageSize)
    if (bytes.readBigUInt64LE(0) !== number || !follow(pages, bytes, waiting)) return `page ${number} is damaged`
  }
  return undefined
}

/** Adds the children of this page to `waiting`. Returns false if the page is corrupt. */
function follow({ pageSize, lastPage }: LmdbPages, page: Buffer, waiting: bigint[]): boolean {
  const kind = page.readUInt16LE(FLAGS_AT) & (BRANCH | LEAF)
  const lower = page.readUInt16LE(LOWER_AT)
  const upper = page.readUInt16LE(UPPER_AT)
  if ((kind !== BRANCH && kind !== LEAF) || lower > upper || upper > pageSize - PAGE_HEADER_BYTES) return false
  for (let i = 0; i < lower; i += 2) {
    const at = PAGE_HEADER_BYTES + page.readUInt16LE(PAGE_HEADER_BYTES + i)
    if (at + NODE_HEADER_BYTES > pageSize) return false
    const value = at + NODE_HEADER_BYTES + page.readUInt16LE(at + 6)
    if (kind === BRANCH) {
      if (value > pageSize) return false
      waiting.push(BigInt(page.readUIntLE(at, 6)))
      continue
    }
    const size = page.readUInt32LE(at)
    const flags = page.readUInt16LE(at + 4)
    if ((flags & IN_PAGES_OF_ITS_OWN) !== 0) {
      if (value + 8 > pageSize) return false
      const end = page.readBigUInt64LE(value) + BigInt(Math.ceil((PAGE_HEADER_BYTES + size) / pageSize))
      if (end > BigInt(lastPage) + 1n) return false
    } else if (value + size > pageSize) return false
    else if ((flags & IS_TABLE) !== 0) {
      if (size < TABLE_BYTES) return false
      const root = page.readBigUInt64LE(value + ROOT_AT)
      if (root !== NO_PAGE) waiting.push(root)
    }
  }
  return true
}
