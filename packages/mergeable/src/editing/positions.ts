// Positions in a shared text that move with its characters. A position names the character that it is attached to. A
// value has no tombstones, so in case that character is deleted, the position also names some of the runs before it.
//
//   [1 if attached to the next character, else 0 · [writer, …] · [writer's number, offset, length, …]]
//
// The first range of ids is the attached character. A position at the start or the end of the text has no ranges.
import { IdSet } from '../text/id-set.ts'
import type { RunList } from '../text/run-list.ts'
import type { Tombstones } from './tombstones.ts'

/** A position names this many of the runs before it, and beyond them runs at doubling distances. */
const NEAR_RUNS = 8

type IdRange = [writer: string, offset: number, length: number]

/** A position that has been parsed. */
interface Anchor {
  readonly isOnNext: boolean
  readonly ranges: readonly IdRange[]
}

export function positionAt(list: RunList, index: number, isOnNext: boolean): string {
  const end = isOnNext ? index + 1 : index
  const ranges = end > list.length || end === 0 ? [] : rangesBefore(list, end)
  const [first] = ranges
  if (first !== undefined && first[2] > 1)
    ranges.splice(0, 1, [first[0], first[1] + first[2] - 1, 1], [first[0], first[1], first[2] - 1])
  const writers = [...new Set(ranges.map(([writer]) => writer))]
  const numbers = ranges.flatMap(([writer, offset, length]) => [writers.indexOf(writer), offset, length])
  return JSON.stringify([Number(isOnNext), writers, numbers])
}

/** Returns some of the runs that precede `end`, nearest first. */
function rangesBefore({ chunks, length }: RunList, end: number): IdRange[] {
  const ranges: IdRange[] = []
  let run: IdRange | undefined
  let [start, count] = [length, 0]
  for (let c = chunks.length - 1; c >= 0; c--) {
    const { pieces } = chunks[c]!
    for (let i = pieces.length - 1; i >= 0; i--) {
      const { writer, offset, text } = pieces[i]!
      start -= text.length
      if (start >= end) continue
      if (run?.[1] === offset + text.length && run[0] === writer) {
        run[1] = offset
        run[2] += text.length
        continue
      }
      run = [writer, offset, Math.min(text.length, end - start)]
      if (++count <= NEAR_RUNS || (count & (count - 1)) === 0) ranges.push(run)
    }
  }
  return ranges
}

/** Returns undefined if `position` is not a result of `positionAt`. */
export function parsePosition(position: unknown): Anchor | undefined {
  let json: unknown
  try {
    json = typeof position === 'string' ? JSON.parse(position) : undefined
  } catch {
    return undefined
  }
  const [side, writers, numbers] = Array.isArray(json) ? (json as unknown[]) : []
  if ((side !== 0 && side !== 1) || !Array.isArray(writers) || !Array.isArray(numbers)) return undefined
  const ranges: IdRange[] = []
  for (let i = 0; i < numbers.length; i += 3) {
    const [n, offset, length] = numbers.slice(i, i + 3) as [number, number, number]
    const writer: unknown = writers[n]
    const isRange = Number.isSafeInteger(offset) && Number.isSafeInteger(length) && length > 0
    if (typeof writer !== 'string' || !isRange) return undefined
    ranges.push([writer, offset, length])
  }
  return { isOnNext: side === 1, ranges }
}

export function indexOfAnchor(list: RunList, tombstones: Tombstones, { isOnNext, ranges }: Anchor): number {
  const [attached] = ranges
  if (attached === undefined) return isOnNext ? list.length : 0
  const end = rangesIn(list, idsOf([attached])).at(-1)?.to
  if (end !== undefined) return isOnNext ? end - 1 : end
  return tombstones.indexOf(attached[0], attached[1]) ?? rangesIn(list, idsOf(ranges)).at(-1)?.to ?? 0
}

function idsOf(ranges: readonly IdRange[]): IdSet {
  const ids = new IdSet()
  for (const range of ranges) ids.add(...range)
  return ids
}

/** Returns the ranges of the text whose characters are among `ids`, in order. */
export function rangesIn({ chunks }: RunList, ids: IdSet): readonly { from: number; to: number }[] {
  const ranges: { from: number; to: number }[] = []
  let start = 0
  for (const { pieces } of chunks) {
    for (const { writer, offset, text } of pieces) {
      for (const { from, to, isIn } of ids.overlaps(writer, offset, text.length)
        ? ids.parts(writer, offset, text.length)
        : []) {
        const last = ranges.at(-1)
        if (isIn && last?.to === start + from) last.to = start + to
        else if (isIn) ranges.push({ from: start + from, to: start + to })
      }
      start += text.length
    }
  }
  return ranges
}
