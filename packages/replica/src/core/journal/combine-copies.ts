// Rebuilds a block from copies that are damaged in different places (PROTOCOL 7 H1). A block has only one checksum, so
// that checksum must choose among the combinations of the places in which the copies differ.
import type { BytesPort } from '@coppice/protocol'
import { joinCrcs } from './values/checksum.js'

/** Differences that are closer than this count as one place, because a lost sector agrees with the zeros in a record. */
const MIN_EQUAL_BYTES = 16
/** If no combination is right, each one that is tried has a chance of 2^-32 to match. */
const MAX_COMBINATIONS = 4_096
/** Copies with more differences are unrelated, as when one of them could not be unpacked. */
const MAX_PLACES = 4_096

type Crc32 = BytesPort['crc32']

/** Other bytes for some places, and the checksum that the block has with them. */
interface Combination {
  readonly patches: readonly { readonly at: number; readonly bytes: Uint8Array }[]
  readonly crc: number
}

/** Returns the bytes that have this checksum, if the copies contain them. All copies must have the same length. */
export function combineCopies(copies: readonly Uint8Array[], crc: number, crc32: Crc32): Uint8Array | undefined {
  const intact = copies.find((copy) => crc32(copy, 0, copy.length) === crc)
  if (intact !== undefined) return intact
  for (const group of groupsOf(copies)) {
    const block = search(group, crc, crc32)
    if (block !== undefined) return block
  }
  return undefined
}

function* groupsOf(copies: readonly Uint8Array[]): Generator<readonly Uint8Array[]> {
  if (copies.length < 2) return
  yield copies
  const filled = withoutErased(copies)
  yield filled
  yield filled.map((copy, i) => withoutZeros(copy, copies[i]!, filled))
  // A copy that is wrong throughout would hide the places in which the others differ.
  if (copies.length > 2) yield* copies.map((_, i) => copies.toSpliced(i, 1))
}

/** An erased sector reads as zeros or ones. Replaces each such run with the bytes of the copy whose run there is shortest. */
function withoutErased(copies: readonly Uint8Array[]): Uint8Array[] {
  const runs = copies.map(erasedRunsOf)
  return copies.map((copy, own) => {
    const filled = new Uint8Array(copy)
    const ownRuns = runs[own]!
    for (let at = 0; at < filled.length; at++) {
      if (ownRuns[at] === 0) continue
      let best = own
      for (let other = 0; other < runs.length; other++) if (runs[other]![at]! < runs[best]![at]!) best = other
      filled[at] = copies[best]![at]!
    }
    return filled
  })
}

/** Large values divide an erased part into runs of any length. Replaces all zeros between the runs that have been replaced. */
function withoutZeros(filled: Uint8Array, original: Uint8Array, copies: readonly Uint8Array[]): Uint8Array {
  const erased = placesThatDiffer([filled, original])
  if (erased.length === 0) return filled
  const result = new Uint8Array(filled)
  const { end } = erased.at(-1)!
  for (const other of copies) for (let at = erased[0]!.at; at < end; at++) result[at] ||= other[at]!
  return result
}

/** Returns for each byte the length of the long run of zeros or ones that it lies in, or 0. */
function erasedRunsOf(copy: Uint8Array): Uint32Array {
  const lengths = new Uint32Array(copy.length)
  for (const byte of [0, 0xff]) {
    for (let at = copy.indexOf(byte), end = at; at >= 0; at = end = copy.indexOf(byte, end)) {
      while (copy[end] === byte) end++
      if (end - at >= MIN_EQUAL_BYTES) lengths.fill(end - at, at, end)
    }
  }
  return lengths
}

/** Tries what most copies have, and then what each of them has in each place. */
function search(copies: readonly Uint8Array[], crc: number, crc32: Crc32): Uint8Array | undefined {
  const places = placesThatDiffer(copies)
  if (places.length > MAX_PLACES) return undefined
  const block = new Uint8Array(copies[0]!)
  for (const { at, end } of places) for (let i = at; i < end; i++) block[i] = commonestByte(copies, i)
  const combinations: Combination[] = [{ patches: [], crc: crc32(block, 0, block.length) }]
  if (combinations[0]!.crc === crc) return block
  for (const { at, end } of places) {
    const chosenCrc = crc32(block, at, end)
    const others = new Map(copies.map((copy) => [crc32(copy, at, end), copy.subarray(at, end)]))
    others.delete(chosenCrc)
    if (combinations.length * (1 + others.size) > MAX_COMBINATIONS) return undefined
    const earlier = [...combinations]
    for (const [otherCrc, bytes] of others) {
      const effect = joinCrcs(chosenCrc ^ otherCrc, 0, block.length - end)
      for (const each of earlier)
        combinations.push({ patches: [...each.patches, { at, bytes }], crc: (each.crc ^ effect) >>> 0 })
    }
  }
  const [match, second] = combinations.filter((each) => each.crc === crc)
  if (match === undefined || second !== undefined) return undefined
  for (const { at, bytes } of match.patches) block.set(bytes, at)
  return block
}

function placesThatDiffer([first, ...others]: readonly Uint8Array[]): { readonly at: number; end: number }[] {
  const differs = new Uint8Array(first!.length)
  for (const other of others) for (let i = 0; i < differs.length; i++) if (other[i] !== first![i]) differs[i] = 1
  const places: { at: number; end: number }[] = []
  for (let at = differs.indexOf(1); at >= 0; at = differs.indexOf(1, at + 1)) {
    const last = places.at(-1)
    if (last !== undefined && at - last.end < MIN_EQUAL_BYTES) last.end = at + 1
    else places.push({ at, end: at + 1 })
  }
  return places
}

/** Zero loses a tie, because lost sectors read as zeros. */
function commonestByte(copies: readonly Uint8Array[], at: number): number {
  let commonest = 0
  let mostVotes = 0
  for (const copy of copies) {
    let votes = copy[at] === 0 ? 0 : 0.5
    for (const other of copies) if (other[at] === copy[at]) votes++
    if (votes <= mostVotes) continue
    commonest = copy[at]!
    mostVotes = votes
  }
  return commonest
}
