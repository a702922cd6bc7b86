// A sparse index of the members of the maps and records in a stored text, which lets a search skip most of that text.
// The index is a cache: searches fill it, and their results do not depend on its content.
import { type Delta, firstAbove } from '../delta.ts'
import type { Json } from '../elements/element.ts'

/** The minimum distance between two indexed members of one object, in characters. */
const MARK_SPACING = 2_048
/** A value with at least this many characters has an index of its own. */
export const LONG_CHARS = 2 * MARK_SPACING

/** A long `sharedText` or `listOf` in a stored value. */
interface LongText {
  /** The length of its stored text. */
  readonly length: number
  /** Its JSON in the form that `Chunked.reusable` returns, if a merge has read it. */
  json?: Json
}

/** The index of one object, or of one LongText. */
export class MemberIndex {
  /** The positions at which the keys of some members begin, ascending. */
  readonly marks: number[] = []
  /** The indexes of long members that are maps, records or LongTexts. */
  readonly children = new Map<string, MemberIndex>()
  /** Set if this is the index of a LongText. */
  text: LongText | undefined = undefined
  /** For a whole value: the size of the parsed texts that only the index of the previous version has, in characters. */
  replacedChars = 0

  /** Whether this index or one of its descendants is that of a LongText. */
  get hasTexts(): boolean {
    if (this.text !== undefined) return true
    for (const child of this.children.values()) if (child.hasTexts) return true
    return false
  }

  /**
   * Adds the member key at position `keyAt` to the index, unless it is within MARK_SPACING of the previous indexed key
   * or of the object's start.
   */
  note(keyAt: number, objectAt: number): void {
    const next = firstAbove(this.marks, keyAt)
    if (keyAt - (this.marks[next - 1] ?? objectAt) >= MARK_SPACING) this.marks.splice(next, 0, keyAt)
  }

  /**
   * Returns the index of the text that results from applying `delta` to the indexed text. The delta must come from
   * `patchText`, or be a composition of such deltas, because those never copy the key of a member to another object.
   * The result has no LongTexts; see `carryTexts`.
   */
  moved(delta: Delta): MemberIndex {
    const pieces: { readonly from: number; readonly end: number; readonly shift: number }[] = []
    let length = 0
    for (const part of delta) {
      if (typeof part !== 'string') pieces.push({ from: part[0], end: part[0] + part[1], shift: length - part[0] })
      length += typeof part === 'string' ? part.length : part[1]
    }
    const starts = pieces.sort((a, b) => a.from - b.from).map(({ from }) => from)
    const move = ({ marks, children }: MemberIndex): MemberIndex => {
      const result = new MemberIndex()
      for (const at of marks) {
        const piece = pieces[firstAbove(starts, at) - 1]
        if (piece !== undefined && at < piece.end) result.marks.push(at + piece.shift)
      }
      for (const [key, child] of children) {
        const next = move(child)
        if (next.marks.length > 0 || next.children.size > 0) result.children.set(key, next)
      }
      return result
    }
    return move(this)
  }
}
