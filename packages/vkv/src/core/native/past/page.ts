// Writes one page of a historical query, entry by entry until it is full.
import { MAX_PAGE_BYTES, writeU32, type Millis, type Writer } from '@coppice/protocol'
import type { KeyState } from '../../store/history/key-state.ts'
import type { Table } from '../../table/table.ts'
import { writeKey } from '../../wire/operation-parts.ts'
import { KEY_LASTING, KEY_MERGEABLE, KEY_MISSING, KEY_WITH_RULE } from '../../wire/replies/past-replies.ts'
import { writeOmitted } from '../../wire/replies/replies.ts'

export class PageWriter {
  readonly out: Writer
  readonly #limit: number
  readonly #countAt: number
  readonly #first: number
  #count = 0
  #more = false
  /** The last record visited. */
  #table: Table | undefined
  #handle = 0

  constructor(out: Writer, now: Millis, limit: number) {
    this.out = out
    this.#limit = limit
    out.u53(now)
    this.#countAt = out.grow(4)
    this.#first = out.length
  }

  /**
   * Returns whether an entry with this many value bytes fits into the page. If not, the page ends before that entry.
   */
  hasSpace(valueBytes: number): boolean {
    const isFull = this.#count > 0 && this.out.length - this.#first + valueBytes > MAX_PAGE_BYTES
    this.#more ||= isFull || this.#count === this.#limit
    return !this.#more
  }

  /** Ends the page early and marks it as having more keys. */
  cutHere(): void {
    this.#more = true
  }

  /** Marks the key of this record as visited. */
  pass(table: Table, handle: number): void {
    this.#table = table
    this.#handle = handle
  }

  /** Starts an entry for the key of this record, and marks the key as visited. */
  begin(table: Table, handle: number): void {
    this.pass(table, handle)
    this.#count++
    const length = table.keyLengthOf(handle)
    this.out.u8(length)
    this.out.u8(length >>> 8)
    table.writeKey(handle, this.out)
  }

  /** Returns whether this is the last page. */
  end(): boolean {
    writeU32(this.out.buffer, this.#countAt, this.#count)
    this.out.u8(this.#more ? 1 : 0)
    if (this.#more && this.#table !== undefined) this.#table.writeKey(this.#handle, this.out)
    return !this.#more
  }
}

/** Encodes a state as wire/past-replies.ts describes it. */
export function writeState(
  state: KeyState,
  sessionLives: boolean,
  withValue: boolean,
  out: Writer,
  { sizes: withSize = false, rules = false } = {},
): void {
  const kind = rules ? state.encodedKind : state.kind
  out.u8(kind)
  if (state.kind === KEY_MISSING) return
  out.u53(state.version)
  if (withValue) {
    out.u32(state.valueLength)
    state.writeValue(out)
  } else writeOmitted(out, withSize ? state.valueLength : undefined)
  if (state.kind === KEY_LASTING) {
    out.u53(state.expiry)
    out.u53(state.session)
    out.u8(sessionLives ? 1 : 0)
  } else if (state.kind === KEY_MERGEABLE) {
    out.u32(state.typeVersion)
    writeKey(out, state.type)
    if (kind === KEY_WITH_RULE) writeKey(out, state.rule)
  }
}
