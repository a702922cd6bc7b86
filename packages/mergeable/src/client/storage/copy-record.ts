// The stored form of a working copy. Each value is stored as patches: the base as patches from the empty value, and
// each local edit as patches from the preceding value. Long patches are separate, immutable records, so saving an edit
// or a pull writes little more than the change.
import { applyDelta, type Delta } from '../../delta.ts'
import type { MergeType } from '../../merge-type.ts'
import type { SenderMark } from '../../operation.ts'
import { applyPatch, diff, NO_CHANGE } from '../../structure/patch.ts'
import type { Superseded } from '../../structure/reconcile.ts'
import { CopiesError } from '../copies-error.ts'
import type { CopyEntry, CopyKind } from '../copy/copy-entry.ts'
import {
  type CopyState,
  derived,
  essentialLinks,
  type Link,
  type LinkMarks,
  type Origin,
  type Sent,
  sharing,
  type Sized,
} from '../copy/copy-state.ts'
import type { CopyStorage } from '../ports.ts'
import { readJson } from '../../structure/read-json.ts'

export const COPY_PREFIX = 'copy/'
/** A patch that is longer than this is stored as a separate record, called a part. */
const MAX_INLINE_CHARS = 16 * 1_024
/**
 * The maximum number of parts (separately stored patches) for one value. A value that needs more, or whose parts take
 * more than twice its size, is rewritten as a single part.
 */
const MAX_PARTS = 256
/** Each save adds an inline patch for its own change. This many are combined into one. */
const MAX_INLINE_PATCHES = 32

/**
 * Patches in the order in which they are applied. A string is the patch itself, and a number is the id of a patch that
 * is stored as a separate record.
 */
type Patches = readonly (string | number)[]

interface Format2 extends CopyKind {
  readonly format: 2
  /** Absent up to 0.11.0. */
  readonly sender?: SenderMark | undefined
  readonly base: Origin & { readonly size: number; readonly patches: Patches }
  readonly links: readonly (LinkMarks & { readonly patches: Patches })[]
  readonly sent?: Sent | undefined
  readonly superseded?: readonly Superseded[] | undefined
  readonly recovered?: Patches | undefined
}

/**
 * The record format of 0.2.0 and earlier, which stored whole values as text. Current code reads this format but never
 * writes it.
 */
interface Format1 extends CopyKind {
  readonly format?: undefined
  readonly sender?: undefined
  readonly base: { readonly text: string; readonly version?: number | undefined }
  readonly links: readonly (LinkMarks & ({ readonly text: string } | { readonly delta: Delta }))[]
  readonly sent?: Sent | undefined
  readonly superseded?: undefined
}

export type CopyRecord = Format1 | Format2

/**
 * A patch that is stored as a separate record. It turns the value `from` into the value `to`; both are compared by
 * object identity.
 */
interface Part {
  readonly id: number
  readonly from: unknown
  readonly to: unknown
  readonly chars: number
}

/** The patches that lead from one value to another: first the separately stored `parts`, and then the `inline` ones. */
interface Route {
  readonly from: unknown
  readonly to: Sized
  readonly parts: readonly Part[]
  readonly inline: readonly string[]
}

/**
 * A placeholder for the empty value. `type.empty` cannot be compared by identity, because each instance of a type has
 * its own.
 */
const START = Symbol('empty value')

/**
 * Reads and writes the storage records of one working copy, and remembers which long patches are already stored as
 * separate records.
 */
export class CopyFile {
  readonly #key: string
  #parts: readonly Part[] = []
  /** The routes in the last write, by the values from which they lead. */
  #routes = new Map<unknown, Route>()
  /** The name of the type with which the patches in `#parts` were written. */
  #typeName = ''
  #nextId = 0

  constructor(key: string) {
    this.#key = key
  }

  async decode(type: MergeType, record: CopyRecord, storage: CopyStorage): Promise<CopyState> {
    if (record.format === undefined) return decodeFormat1(type, record)
    const parts = new Map<number, Part>()
    const follow = async (start: unknown, patches: Patches): Promise<unknown> => {
      let at = start
      for (const each of patches) {
        const patch = typeof each === 'string' ? each : await this.#readPart(each, storage)
        const to = applyPatch(type, at === START ? type.empty : at, patch)
        if (typeof each === 'number') parts.set(each, { id: each, from: at, to, chars: patch.length })
        at = to
      }
      return at === START ? type.empty : at
    }
    const { patches, ...origin } = record.base
    const base = { ...origin, value: await follow(START, patches) }
    const links: Link[] = []
    for (const { patches: own, ...marks } of record.links) {
      const previous = links.at(-1) ?? base
      links.push({ ...marks, ...derived(type, previous, await follow(previous.value, own)) })
    }
    const recovered = record.recovered && derived(type, base, await follow(base.value, record.recovered))
    this.#parts = [...parts.values()]
    this.#typeName = type.name
    this.#nextId = Math.max(-1, ...parts.keys()) + 1
    return { base, links, sent: record.sent, superseded: record.superseded, recovered }
  }

  /**
   * Adds the copy's changed records to `records`. The caller must write these records before it writes the records from
   * the next call of `encode`.
   */
  encode({ kind, type, state, sender }: CopyEntry, records: Map<string, string | undefined>): void {
    const isSameType = type.name === this.#typeName
    const stored = new Map(isSameType ? this.#parts.map((part) => [part.from, part]) : [])
    const routes = new Map<unknown, Route>()
    const used = new Set<Part>()
    const patchesTo = (from: unknown, to: Sized): Patches => {
      const known = isSameType ? this.#routes.get(from) : undefined
      const route = (known && extended(type, known, to)) ?? this.#route(type, from, to, stored, records)
      if (!routes.has(from)) routes.set(from, route)
      for (const part of route.parts) used.add(part)
      return [...route.parts.map(({ id }) => id), ...route.inline]
    }
    const { value, ...origin } = state.base
    const record: Format2 = {
      format: 2,
      ...kind,
      sender,
      base: { ...origin, patches: patchesTo(START, state.base) },
      links: essentialLinks(state).map((link, i, links) => {
        const { txn, isRead, isStale, superseded, unstable } = link
        return {
          txn,
          isRead,
          isStale,
          superseded,
          unstable,
          patches: patchesTo(i === 0 ? value : links[i - 1]!.value, link),
        }
      }),
      sent: state.sent,
      superseded: state.superseded,
      recovered: state.recovered && patchesTo(value, state.recovered),
    }
    for (const part of this.#parts) if (!used.has(part)) records.set(this.#partName(part.id), undefined)
    records.set(COPY_PREFIX + this.#key, JSON.stringify(record))
    this.#parts = [...used]
    this.#routes = routes
    this.#typeName = type.name
  }

  /**
   * Finds the patches that lead from `from` to `to`, reusing already stored patches as far as possible. Any choice of
   * stored patches is correct, because a final patch covers the remaining difference.
   */
  #route(
    type: MergeType,
    from: unknown,
    to: Sized,
    stored: ReadonlyMap<unknown, Part>,
    records: Map<string, string | undefined>,
  ): Route {
    const diffFrom = (value: unknown): string => diff(type, value === START ? type.empty : value, to.value)
    let parts: Part[] = []
    let at = from
    for (let part; at !== to.value && (part = stored.get(at)) !== undefined && parts.length < MAX_PARTS; at = part.to)
      parts.push(part)
    let rest = diffFrom(at)
    const chars = parts.reduce((sum, part) => sum + part.chars, rest.length)
    if (parts.length >= MAX_PARTS || (parts.length > 0 && chars > 2 * to.size + MAX_INLINE_CHARS)) {
      parts = []
      at = from
      rest = diffFrom(from)
    }
    if (rest.length <= MAX_INLINE_CHARS) return { from, to, parts, inline: rest === NO_CHANGE ? [] : [rest] }
    const id = this.#nextId++
    records.set(this.#partName(id), rest)
    return { from, to, parts: [...parts, { id, from: at, to: to.value, chars: rest.length }], inline: [] }
  }

  async #readPart(id: number, storage: CopyStorage): Promise<string> {
    const patch = await storage.read(this.#partName(id))
    if (patch !== undefined) return patch
    throw new CopiesError(
      'DAMAGED',
      `part ${id} of the copy of ${this.#key} is missing. None of the copy's edits were sent. Restore the part from a backup. Alternatively, discard the unsent edits by removing the copy's record (the file whose name begins with "copy_" followed by the key)`,
    )
  }

  #partName(id: number): string {
    return `part/${id}/${this.#key}`
  }
}

/**
 * Continues a route to another value, so that a save compares only the last two values. Returns undefined if the inline
 * patches would become too many or too long.
 */
function extended(type: MergeType, route: Route, to: Sized): Route | undefined {
  if (route.to.value === to.value) return route
  if (route.inline.length >= MAX_INLINE_PATCHES || to.size - route.to.size > MAX_INLINE_CHARS) return undefined
  const inline = [...route.inline, diff(type, route.to.value, to.value)]
  return inline.reduce((sum, { length }) => sum + length, 0) > MAX_INLINE_CHARS ? undefined : { ...route, to, inline }
}

function decodeFormat1(type: MergeType, { base: { text, version }, links: stored, sent }: Format1): CopyState {
  const origin = version === undefined || version === 0 ? {} : { revision: { version }, isUnverified: true }
  const base = { value: type.fromJson(readJson(text)), size: text.length, version, ...origin }
  const links: Link[] = []
  let before = text
  for (const link of stored) {
    const { txn, isRead, isStale } = link
    const previous = links.at(-1) ?? base
    before = 'delta' in link ? applyDelta(before, link.delta) : link.text
    const value = sharing(type, previous.value, type.fromJson(readJson(before)))
    links.push({ ...derived(type, previous, value), txn, isRead, isStale })
  }
  return { base, links, sent }
}
