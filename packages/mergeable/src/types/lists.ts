// Lists, queues and stacks of unique elements. They have the same merge and different drafts.
import { type Element, elementFrom, jsonOf, elementOf } from '../elements/element.ts'
import { isSame } from '../elements/order.ts'
import { invalid, within } from '../errors.ts'
import { arrayOf, mergeType, type MergeType } from '../merge-type.ts'
import { ElementBuffer } from './element-buffer.ts'
import { difference, intersection, sameElements } from './relation.ts'
import { mergeSequences, positionsOf } from './sequence.ts'

type Sequence = readonly Element[]

/** Edits a list. */
export interface ListDraft {
  readonly values: Sequence
  /** Inserts an element at position `at`, by default at the end. */
  insert(element: Element, at?: number): void
  delete(element: Element): void
  /** Removes an element and inserts it at position `at`. */
  move(element: Element, at: number): void
}

/** Edits a queue or a stack. */
export interface QueueDraft {
  readonly values: Sequence
  push(element: Element): void
  /** Removes and returns the first element. Two copies can pop the same element before they sync. */
  pop(): Element | undefined
}

/** A list of unique elements. */
export function list(): MergeType<Sequence, Sequence, ListDraft> {
  return sequence('list', (editor) => ({
    get values() {
      return editor.now
    },
    insert: (element, at = editor.length) => editor.insert(elementOf(element), at),
    delete: (element) => editor.delete(elementOf(element)),
    move(element, at) {
      const moved = elementOf(element)
      if (!editor.delete(moved)) throw invalid('the element to move is not in the list')
      editor.insert(moved, at)
    },
  }))
}

/** A first-in, first-out queue of unique elements. */
export function queue(): MergeType<Sequence, Sequence, QueueDraft> {
  return sequence('queue', (editor) => ends(editor, () => editor.length))
}

/** A last-in, first-out stack of unique elements. The top is the first element. */
export function stack(): MergeType<Sequence, Sequence, QueueDraft> {
  return sequence('stack', (editor) => ends(editor, () => 0))
}

function ends(editor: SequenceEditor, pushAt: () => number): QueueDraft {
  return {
    get values() {
      return editor.now
    },
    push: (element) => editor.insert(elementOf(element), pushAt()),
    pop: () => editor.takeFirst(),
  }
}

class SequenceEditor {
  readonly #elements: ElementBuffer

  constructor(value: Sequence) {
    this.#elements = new ElementBuffer(value)
  }

  get length(): number {
    return this.#elements.length
  }

  get now(): Sequence {
    return this.#elements.now
  }

  insert(element: Element, at: number): void {
    if (!Number.isInteger(at) || at < 0 || at > this.length)
      throw invalid(`position ${at} is not between 0 and ${this.length}`)
    this.#elements.insert(element, at)
  }

  /** Returns whether the element was present. */
  delete(element: Element): boolean {
    const at = this.#elements.indexWhere((each) => isSame(each, element))
    if (at >= 0) this.#elements.take(at)
    return at >= 0
  }

  takeFirst(): Element | undefined {
    return this.#elements.take(0)
  }
}

function sequence<Draft>(name: string, draft: (editor: SequenceEditor) => Draft): MergeType<Sequence, Sequence, Draft> {
  return mergeType<Sequence, Sequence, Draft>(
    {
      name,
      empty: [],
      merge: mergeSequences,
      equals: sameElements,
      view: (value) => value,
      toJson: (value) => value.map(jsonOf),
      fromJson(json) {
        const value = arrayOf(json, `a ${name}`).map((each, i) => within(i, () => elementFrom(each)))
        positionsOf(value)
        return value
      },
      edit(value) {
        const editor = new SequenceEditor(value)
        return {
          draft: draft(editor),
          result() {
            positionsOf(editor.now)
            return editor.now
          },
        }
      },
    },
    { order: (value) => value, intersect: intersection, subtract: difference },
  )
}
