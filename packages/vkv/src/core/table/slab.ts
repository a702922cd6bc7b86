// A slab allocator for a table's records (PROTOCOL 7: state in memory). Each 64 KiB page is divided into slots of one
// size class. The garbage collector does not trace the pages' contents, so a million keys cost it nothing. A value too
// large for a slot gets its own buffer, and a record whose value is in the value files holds a reference to it.
//
//   record: u53 version · u32 value length · u16 key length · u8 class · u8 form · key · rest
//   rest:   value | u32 index of the value's own buffer | u53 address · u32 CRC
//   handle: page << 12 | granule        a granule is 16 bytes; handle 0 means no record
import { assert, copyOfRange, copyRange, readU32, readU53, writeU32, writeU53 } from '@coppice/protocol'
import type { ValueRef } from '@coppice/replica'

const PAGE_BITS = 16
const PAGE_BYTES = 1 << PAGE_BITS
const GRANULE_BITS = 4
const GRANULES_BITS = PAGE_BITS - GRANULE_BITS
const GRANULE_MASK = (1 << GRANULES_BITS) - 1
const MAX_PAGES = 1 << (32 - GRANULES_BITS)
const WORD_MASK = PAGE_BYTES / 4 - 1
/** The number of 32-bit words in a cache line. */
const LINE_WORDS = 16

export const RECORD_HEADER = 16
const OWN_BUFFER = 1
const REFERENCE = 2
const reference = new Uint8Array(12)
const TWO_32 = 0x1_0000_0000

/** A record up to this size fits in a slot. The value of a larger record gets its own buffer. */
export const MAX_SLOT_BYTES = 16_384
/** Up to this many bytes of key and value, a loop over words is faster than a native copy. */
export const MAX_WORDWISE_BYTES = 256
const IS_LITTLE_ENDIAN = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1

/**
 * The slot sizes. They grow in steps of 16 B up to 256 B, of 64 B up to 1 KiB, of 256 B up to 4 KiB, and of 1 KiB up to
 * 16 KiB. At most a quarter of a slot is wasted.
 */
const CLASS_BYTES: number[] = []
for (let n = 16; n <= MAX_SLOT_BYTES; n += n < 256 ? 16 : n < 1_024 ? 64 : n < 4_096 ? 256 : 1_024) CLASS_BYTES.push(n)
/** The size class for each number of granules, rounded up. */
const CLASS_BY_GRANULES = new Uint8Array((MAX_SLOT_BYTES >> GRANULE_BITS) + 1)
for (let g = 0, c = 0; g < CLASS_BY_GRANULES.length; g++) {
  if (CLASS_BYTES[c]! < g << GRANULE_BITS) c++
  CLASS_BY_GRANULES[g] = c
}

/** The bookkeeping of one page. Free slots form a linked list through their first word. */
interface Page {
  readonly bytes: Uint8Array
  readonly words: Uint32Array
  slotClass: number
  freeHead: number
  /** The offset of the first slot that has never been allocated. */
  fresh: number
  live: number
  /** The page's position in its class's list of pages with free slots, or -1 if it is not listed. */
  place: number
}

const NO_PAGE: Page = {
  bytes: new Uint8Array(0),
  words: new Uint32Array(0),
  slotClass: 0,
  freeHead: 0,
  fresh: 0,
  live: 0,
  place: -1,
}

export class Slab {
  /** Page 0 is never used, so that handle 0 means "none". */
  readonly #pages: Page[] = [NO_PAGE]
  readonly #idlePages: number[] = []
  /** The numbers of the pages whose memory has been freed. */
  readonly #vacant: number[] = []
  readonly #pagesWithSpaceByClass: number[][] = CLASS_BYTES.map(() => [])
  readonly #large: (Uint8Array | undefined)[] = []
  readonly #largeFree: number[] = []
  /** The bytes used by allocated slots and by large values. */
  #slotBytes = 0
  #largeBytes = 0
  /** The most memory that pages and large values have ever taken together. */
  #peakBytes = 0

  /** The bytes used by all records. */
  get usedBytes(): number {
    return this.#slotBytes + this.#largeBytes
  }

  /**
   * The bytes of allocated pages that no record uses, and those of freed large values. The system's allocator reuses the
   * latter, but seldom returns them to the system.
   */
  get spareBytes(): number {
    return Math.max(this.#peakBytes, this.#allocatedBytes) - this.usedBytes
  }

  get #allocatedBytes(): number {
    return (this.#pages.length - 1 - this.#vacant.length) * PAGE_BYTES + this.#largeBytes
  }

  bytesOf(handle: number): Uint8Array {
    return this.#pages[handle >>> GRANULES_BITS]!.bytes
  }
  /** Returns the offset of the record in `bytesOf(handle)`. */
  offsetOf(handle: number): number {
    return (handle & GRANULE_MASK) << GRANULE_BITS
  }
  versionOf(handle: number): number {
    const words = this.#pages[handle >>> GRANULES_BITS]!.words
    const at = (handle & GRANULE_MASK) << 2
    // As in `readU53`, a small result must not become a float.
    return words[at + 1] === 0 ? words[at]! : words[at + 1]! * TWO_32 + words[at]!
  }
  setVersion(handle: number, version: number): void {
    const words = this.#pages[handle >>> GRANULES_BITS]!.words
    const at = (handle & GRANULE_MASK) << 2
    words[at] = version >>> 0
    words[at + 1] = Math.floor(version / TWO_32)
  }
  valueLengthOf(handle: number): number {
    return this.#pages[handle >>> GRANULES_BITS]!.words[((handle & GRANULE_MASK) << 2) + 2]!
  }
  keyLengthOf(handle: number): number {
    return this.#pages[handle >>> GRANULES_BITS]!.words[((handle & GRANULE_MASK) << 2) + 3]! & 0xffff
  }
  /** Reads the first three cache lines of a record. The handle may be 0, and the result has no meaning. */
  touch(handle: number): number {
    if (handle === 0) return 0
    const words = this.#pages[handle >>> GRANULES_BITS]!.words
    const at = (handle & GRANULE_MASK) << 2
    return words[at]! ^ words[(at + LINE_WORDS) & WORD_MASK]! ^ words[(at + 2 * LINE_WORDS) & WORD_MASK]!
  }
  /** Returns whether the record's key equals key[start, end). */
  hasKey(handle: number, key: Uint8Array, start: number, end: number): boolean {
    const page = this.#pages[handle >>> GRANULES_BITS]!
    const length = end - start
    const granule = handle & GRANULE_MASK
    if ((page.words[(granule << 2) + 3]! & 0xffff) !== length) return false
    const { bytes } = page
    const at = (granule << GRANULE_BITS) + RECORD_HEADER
    for (let i = 0; i < length; i++) if (bytes[at + i] !== key[start + i]) return false
    return true
  }
  /** Returns the length of the common prefix of two records' keys. */
  commonLength(left: number, right: number): number {
    const a = this.#pages[left >>> GRANULES_BITS]!
    const b = this.#pages[right >>> GRANULES_BITS]!
    const aAt = this.offsetOf(left) + RECORD_HEADER
    const bAt = this.offsetOf(right) + RECORD_HEADER
    const n = Math.min(a.words[(aAt >> 2) - 1]! & 0xffff, b.words[(bAt >> 2) - 1]! & 0xffff)
    let same = 0
    while (same + 4 <= n && a.words[(aAt + same) >> 2] === b.words[(bAt + same) >> 2]) same += 4
    while (same < n && a.bytes[aAt + same] === b.bytes[bAt + same]) same++
    return same
  }
  /** Returns whether the left record's key sorts before the right one's. */
  isBefore(left: number, right: number): boolean {
    const same = this.commonLength(left, right)
    if (same === this.keyLengthOf(right)) return false
    if (same === this.keyLengthOf(left)) return true
    const at = RECORD_HEADER + same
    return this.bytesOf(left)[this.offsetOf(left) + at]! < this.bytesOf(right)[this.offsetOf(right) + at]!
  }
  /** Returns the buffer of a large value, or undefined if it has none of its own. */
  largeOf(handle: number): Uint8Array | undefined {
    const page = this.#pages[handle >>> GRANULES_BITS]!
    const at = (handle & GRANULE_MASK) << GRANULE_BITS
    return isLarge(page, at) ? this.#large[this.#largePlace(page, at)] : undefined
  }

  /** Returns the place of a value that is in the value files. */
  referenceOf(handle: number): ValueRef | undefined {
    const { words, bytes } = this.#pages[handle >>> GRANULES_BITS]!
    const word = (handle & GRANULE_MASK) << 2
    if (words[word + 3]! >>> 24 !== REFERENCE) return undefined
    const at = (word << 2) + RECORD_HEADER + (words[word + 3]! & 0xffff)
    return { address: readU53(bytes, at), length: words[word + 2]!, crc: readU32(bytes, at + 8) }
  }

  /** Like `add`, for a value in the value files. */
  addReference(version: number, key: Uint8Array, keyStart: number, keyEnd: number, value: ValueRef): number {
    const handle = this.add(version, key, keyStart, keyEnd, reference, 0, reference.length)
    this.#pages[handle >>> GRANULES_BITS]!.words[((handle & GRANULE_MASK) << 2) + 3]! |= REFERENCE << 24
    assert(this.replaceReference(handle, version, value), 'a key and a reference fit into a slot')
    return handle
  }

  /** Like `replace`, for a value in the value files. Returns false unless the old value is there too. */
  replaceReference(handle: number, version: number, { address, length, crc }: ValueRef): boolean {
    const { words, bytes } = this.#pages[handle >>> GRANULES_BITS]!
    const word = (handle & GRANULE_MASK) << 2
    if (words[word + 3]! >>> 24 !== REFERENCE) return false
    const at = (word << 2) + RECORD_HEADER + (words[word + 3]! & 0xffff)
    this.setVersion(handle, version)
    words[word + 2] = length
    writeU53(bytes, at, address)
    writeU32(bytes, at + 8, crc)
    return true
  }

  /** Frees the pages that have no records. */
  trim(): void {
    for (const number of this.#idlePages.splice(0)) {
      this.#pages[number] = NO_PAGE
      this.#vacant.push(number)
    }
  }

  /** Allocates a record and copies the key and the value into it. */
  add(
    version: number,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): number {
    const keyLength = keyEnd - keyStart
    const valueLength = valueEnd - valueStart
    const large = RECORD_HEADER + keyLength + valueLength > MAX_SLOT_BYTES
    const slotClass = classFor(RECORD_HEADER + keyLength + (large ? 4 : valueLength))
    const handle = this.#take(slotClass)
    const page = this.#pages[handle >>> GRANULES_BITS]!
    const at = (handle & GRANULE_MASK) << GRANULE_BITS
    const word = at >>> 2
    page.words[word] = version >>> 0
    page.words[word + 1] = Math.floor(version / TWO_32)
    page.words[word + 2] = valueLength
    page.words[word + 3] = keyLength | (slotClass << 16) | ((large ? OWN_BUFFER : 0) << 24)
    copyRange(key, keyStart, keyEnd, page.bytes, at + RECORD_HEADER)
    const valueAt = at + RECORD_HEADER + keyLength
    if (large) {
      const place = this.#largeFree.pop() ?? this.#large.length
      this.#large[place] = copyOfRange(value, valueStart, valueEnd)
      this.#largeBytes += valueLength
      for (let i = 0; i < 4; i++) page.bytes[valueAt + i] = place >>> (8 * i)
    } else copyRange(value, valueStart, valueEnd, page.bytes, valueAt)
    return handle
  }

  /**
   * Like `add`, for a key and a later value in the same bytes, which `view` covers. A small record is copied in words,
   * which takes a fraction of the time of two calls of `copyRange`.
   */
  load(
    version: number,
    b: Uint8Array,
    view: DataView,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
  ): number {
    const keyLength = keyEnd - keyStart
    const length = keyLength + valueEnd - valueStart
    if (length > MAX_WORDWISE_BYTES || valueEnd + 3 > b.length)
      return this.add(version, b, keyStart, keyEnd, b, valueStart, valueEnd)
    const slotClass = classFor(RECORD_HEADER + length)
    const handle = this.#take(slotClass)
    const { words, bytes } = this.#pages[handle >>> GRANULES_BITS]!
    let word = (handle & GRANULE_MASK) << 2
    words[word++] = version >>> 0
    words[word++] = Math.floor(version / TWO_32)
    words[word++] = valueEnd - valueStart
    words[word++] = keyLength | (slotClass << 16)
    let at = keyStart
    for (; at + 4 <= keyEnd; at += 4) words[word++] = view.getInt32(at, IS_LITTLE_ENDIAN)
    // The value's first word leaves space for the rest of the key, and its last word may end in the slot's padding.
    let restAt = word << 2
    for (let from = valueStart - (keyEnd - at); from < valueEnd; from += 4)
      words[word++] = view.getInt32(from, IS_LITTLE_ENDIAN)
    while (at < keyEnd) bytes[restAt++] = b[at++]!
    return handle
  }

  /** Copies the first `length` bytes of a record's key and value in words, and so overwrites up to three more bytes. */
  copyWords(handle: number, length: number, to: DataView, at: number): void {
    const { words } = this.#pages[handle >>> GRANULES_BITS]!
    let word = (this.offsetOf(handle) + RECORD_HEADER) >> 2
    for (const end = at + length; at < end; at += 4) to.setInt32(at, words[word++]!, IS_LITTLE_ENDIAN)
  }

  /** Overwrites the version and the value in place. Returns false if the new value needs another size class. */
  replace(handle: number, version: number, value: Uint8Array, valueStart: number, valueEnd: number): boolean {
    const page = this.#pages[handle >>> GRANULES_BITS]!
    const at = (handle & GRANULE_MASK) << GRANULE_BITS
    const valueLength = valueEnd - valueStart
    const keyLength = page.words[(at >>> 2) + 3]! & 0xffff
    const large = RECORD_HEADER + keyLength + valueLength > MAX_SLOT_BYTES
    if (page.words[(at >>> 2) + 3]! >>> 24 !== (large ? OWN_BUFFER : 0)) return false
    if (large) {
      this.#peakBytes = Math.max(this.#peakBytes, this.#allocatedBytes)
      this.#largeBytes += valueLength - page.words[(at >>> 2) + 2]!
      // Always allocate a new buffer, because a snapshot that is being captured may still refer to the old buffer.
      this.#large[this.#largePlace(page, at)] = copyOfRange(value, valueStart, valueEnd)
    } else {
      if (classFor(RECORD_HEADER + keyLength + valueLength) !== page.slotClass) return false
      copyRange(value, valueStart, valueEnd, page.bytes, at + RECORD_HEADER + keyLength)
    }
    const word = at >>> 2
    page.words[word] = version >>> 0
    page.words[word + 1] = Math.floor(version / TWO_32)
    page.words[word + 2] = valueLength
    return true
  }

  /** Frees the record's memory. */
  free(handle: number): void {
    const number = handle >>> GRANULES_BITS
    const page = this.#pages[number]!
    const at = (handle & GRANULE_MASK) << GRANULE_BITS
    if (isLarge(page, at)) {
      const place = this.#largePlace(page, at)
      this.#large[place] = undefined
      this.#largeFree.push(place)
      this.#peakBytes = Math.max(this.#peakBytes, this.#allocatedBytes)
      this.#largeBytes -= page.words[(at >>> 2) + 2]!
    }
    page.words[at >>> 2] = page.freeHead
    page.freeHead = handle
    page.live--
    this.#slotBytes -= CLASS_BYTES[page.slotClass]!
    assert(page.live >= 0, 'a slab page has no fewer than zero live slots')
    const pagesWithSpace = this.#pagesWithSpaceByClass[page.slotClass]!
    if (page.place < 0) {
      page.place = pagesWithSpace.length
      pagesWithSpace.push(number)
    }
    // Return an empty page to the pool that all size classes share. Each class keeps its last page with free slots, so
    // that alternating allocations and frees do not move a page back and forth.
    if (page.live === 0 && pagesWithSpace.length > 1) {
      this.#unlist(page, pagesWithSpace)
      this.#idlePages.push(number)
    }
  }

  #unlist(page: Page, pagesWithSpace: number[]): void {
    const last = pagesWithSpace.pop()!
    if (page.place < pagesWithSpace.length) {
      pagesWithSpace[page.place] = last
      this.#pages[last]!.place = page.place
    }
    page.place = -1
  }

  #largePlace(page: Page, at: number): number {
    const keyLength = page.words[(at >>> 2) + 3]! & 0xffff
    const b = page.bytes
    const p = at + RECORD_HEADER + keyLength
    return (b[p]! | (b[p + 1]! << 8) | (b[p + 2]! << 16) | (b[p + 3]! << 24)) >>> 0
  }

  #take(slotClass: number): number {
    const slotBytes = CLASS_BYTES[slotClass]!
    const pagesWithSpace = this.#pagesWithSpaceByClass[slotClass]!
    let number: number
    if (pagesWithSpace.length > 0) number = pagesWithSpace[pagesWithSpace.length - 1]!
    else {
      number = this.#newPage(slotClass)
      this.#pages[number]!.place = 0
      pagesWithSpace.push(number)
    }
    const page = this.#pages[number]!
    let handle = page.freeHead
    if (handle !== 0) page.freeHead = page.words[(handle & GRANULE_MASK) << 2]!
    else {
      handle = ((number << GRANULES_BITS) | (page.fresh >>> GRANULE_BITS)) >>> 0
      page.fresh += slotBytes
    }
    page.live++
    this.#slotBytes += slotBytes
    if (page.freeHead === 0 && page.fresh + slotBytes > PAGE_BYTES) this.#unlist(page, pagesWithSpace)
    return handle
  }

  /** Returns a page for this class, reusing an empty page if there is one. */
  #newPage(slotClass: number): number {
    const idle = this.#idlePages.pop()
    if (idle !== undefined) {
      const page = this.#pages[idle]!
      page.slotClass = slotClass
      page.freeHead = 0
      page.fresh = 0
      return idle
    }
    const number = this.#vacant.pop() ?? this.#pages.length
    assert(number < MAX_PAGES, 'a table holds at most 64 GiB of records')
    const buffer = new ArrayBuffer(PAGE_BYTES)
    this.#pages[number] = {
      bytes: new Uint8Array(buffer),
      words: new Uint32Array(buffer),
      slotClass,
      freeHead: 0,
      fresh: 0,
      live: 0,
      place: -1,
    }
    return number
  }
}

function isLarge(page: Page, at: number): boolean {
  return page.words[(at >>> 2) + 3]! >>> 24 === OWN_BUFFER
}

function classFor(bytes: number): number {
  return CLASS_BY_GRANULES[(bytes + 15) >>> GRANULE_BITS]!
}
