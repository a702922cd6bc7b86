// Edits a shared text: gives new characters their ids, and replaces whole graphemes.
import type { Delta } from '../delta.ts'
import { invalid } from '../errors.ts'
import type { Editing, Stamps } from '../merge-type.ts'
import { DeltaChars } from '../structure/chars.ts'
import { arrayOfRuns, listOfRuns } from './run-array.ts'
import type { RunList } from './run-list.ts'
import type { TextRun } from './runs.ts'
import { snapped, type Splice, splicesBetween, widened } from './splices.ts'
import { checkedText, type TextDraft } from './text.ts'

type Runs = readonly TextRun[]

/**
 * The writer id and the next character offset for each `Stamps` object. A writer numbers its characters consecutively,
 * so that continuous typing is stored as one run.
 */
const writers = new WeakMap<Stamps, { readonly id: string; next: number }>()

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/**
 * Shortens a unique token to a hash of 48 bits. The stored text repeats a writer's id in every run. If that repetition has
 * MIN_MATCH characters, the delta encoder takes one run for another, and a keystroke can yield a delta as long as the text.
 */
export function writerIdOf(token: string): string {
  let id = ''
  for (const multiplier of [0x9e37_79b1, 0x85eb_ca6b]) {
    let hash = multiplier
    for (const character of `${token}..`) hash = Math.imul(hash ^ (hash >>> 15) ^ character.charCodeAt(0), multiplier)
    for (let shift = 26; shift >= 8; shift -= 6) id += DIGITS[(hash >>> shift) & 63]
  }
  return id
}

function newRun(stamps: Stamps, text: string): TextRun {
  let writer = writers.get(stamps)
  if (writer === undefined) writers.set(stamps, (writer = { id: stamps.freshWriter?.() ?? stamps.fresh(), next: 0 }))
  writer.next += text.length
  return [writer.id, writer.next - text.length, text]
}

/** Checks the arguments of a splice in a text of `total` characters. */
export function checkedSplice(total: number, at: number, length: number, text: string): Splice {
  if (!Number.isInteger(at) || at < 0 || at > total) throw invalid(`position ${at} is not between 0 and ${total}`)
  if (length < 0 || !(Number.isInteger(length) || length === Infinity))
    throw invalid(`the length must be an integer of at least 0, not ${length}`)
  return { from: at, to: Math.min(total, at + length), text: checkedText(text) }
}

/** Applies splices that are ordered by position and leave no lone surrogate. Every grapheme that they touch is replaced. */
export function withSplices(before: RunList, splices: readonly Splice[], stamps: Stamps): RunList {
  const delta: Delta[number][] = []
  let at = 0
  for (const { from, to, text } of splices) {
    delta.push([at, from - at], text)
    at = to
  }
  delta.push([at, before.length - at])
  let list = before
  let shift = 0
  for (const { from, to, text } of widened(before, splices, new DeltaChars(before, delta))) {
    if (from === to && text === '') continue
    list = list.spliced(from + shift, to + shift, text === '' ? [] : [newRun(stamps, text)])
    shift += text.length - (to - from)
  }
  return list
}

export class RunEditor implements Editing<Runs, TextDraft> {
  readonly draft: TextDraft = new RunDraft(this)
  readonly #stamps: Stamps
  readonly #first: Runs
  /** The text with all changes so far, or undefined if there are none. */
  #changed: RunList | undefined = undefined
  #string: string | undefined = undefined

  constructor(runs: Runs, stamps: Stamps) {
    this.#first = runs
    this.#stamps = stamps
  }

  get list(): RunList {
    return this.#changed ?? listOfRuns(this.#first)
  }

  get string(): string {
    return (this.#string ??= this.list.slice(0, Infinity))
  }

  result(): Runs {
    return this.#changed === undefined ? this.#first : arrayOfRuns(this.#changed)
  }

  apply(splices: readonly Splice[]): void {
    const { list } = this
    const next = withSplices(list, splices, this.#stamps)
    if (next === list) return
    this.#changed = next
    this.#string = undefined
  }
}

/** A class, because creating an object literal with a getter takes longer than the rest of a keystroke. */
class RunDraft implements TextDraft {
  readonly #editor: RunEditor

  constructor(editor: RunEditor) {
    this.#editor = editor
  }

  get value(): string {
    return this.#editor.string
  }

  readonly set = (text: string): void => this.#editor.apply(splicesBetween(this.value, checkedText(text)))

  readonly splice = (at: number, length: number, text: string): void => {
    const { list } = this.#editor
    this.#editor.apply([snapped(list, checkedSplice(list.length, at, length, text))])
  }
}
