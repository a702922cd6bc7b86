// Sets, flags, priority queues and logs. Each is one relation; they differ in their elements, views and
// drafts.
import { type Element, isList, elementOf } from '../elements/element.ts'
import { isSame, sortedUnique } from '../elements/order.ts'
import { invalid } from '../errors.ts'
import { type MergeType, writeToken } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import { difference, intersection, type Relation, relationType } from './relation.ts'

/** Edits a set. */
export interface SetDraft {
  readonly values: readonly Element[]
  has(element: Element): boolean
  add(element: Element): void
  delete(element: Element): void
}

/** Edits a flag. */
export interface FlagDraft {
  readonly value: boolean
  enable(): void
  disable(): void
}

/** Edits a priority queue. */
export interface PriorityDraft {
  /** The elements, smallest first. */
  readonly values: readonly Element[]
  push(element: Element): void
  /** Removes and returns the smallest element. Two copies can pop the same element before they sync. */
  pop(): Element | undefined
}

/** Appends to a log. */
export interface LogDraft {
  /**
   * Appends a message with the time `at`, by default one more than the greatest time so far. Equal
   * messages need different times.
   */
  append(message: Element, at?: number): void
}

/**
 * A set. Adding an element that is already present changes nothing, so a concurrent removal of it wins.
 * See `orset` for the opposite rule.
 */
export function set(): MergeType<Relation, readonly Element[], SetDraft> {
  return relationType({
    name: 'set',
    view: (value) => value,
    draft: (editor) => ({
      get values() {
        return editor.now
      },
      has: (element) => editor.has(elementOf(element)),
      add: (element) => editor.add(elementOf(element)),
      delete: (element) => editor.delete(elementOf(element)),
    }),
  })
}

/** An observed-remove set. Each addition has its own token, so it survives a concurrent removal. */
export function orset(): MergeType<Relation, readonly Element[], SetDraft> {
  const view = (value: Relation): readonly Element[] => sortedUnique(value.map((pair) => pairOf(pair)[0]!))
  return relationType({
    name: 'orset',
    check: (pair) => void pairOf(pair),
    view,
    losses(base, mine, merged, report) {
      const removed = difference(view(base), view(mine))
      for (const element of intersection(removed, view(merged))) report('overwritten', { removed: element })
    },
    draft: (editor, stamps) => {
      const remove = (element: Element): void => {
        editor.removeWhere((pair) => isSame(pairOf(pair)[0]!, element))
      }
      return {
        get values() {
          return view(editor.now)
        },
        has: (element) => {
          const wanted = elementOf(element)
          return editor.now.some((pair) => isSame(pairOf(pair)[0]!, wanted))
        },
        add: (element) => {
          const added = elementOf(element)
          remove(added)
          editor.add([added, writeToken(stamps)])
        },
        delete: (element) => remove(elementOf(element)),
      }
    },
  })
}

/** An enable-wins flag: it is on after a concurrent enable and disable. */
export function ewflag(): MergeType<Relation, boolean, FlagDraft> {
  return flag('ewflag', true)
}

/** A disable-wins flag: it is off after a concurrent enable and disable. */
export function dwflag(): MergeType<Relation, boolean, FlagDraft> {
  return flag('dwflag', false)
}

/** Each write of the winning state adds a token, and the flag has that state while any token remains. */
function flag(name: string, winner: boolean): MergeType<Relation, boolean, FlagDraft> {
  const view = (value: Relation): boolean => value.length > 0 === winner
  return relationType({
    name,
    check: (token) => {
      if (typeof token !== 'string') throw invalid(MESSAGES.badFlagToken())
    },
    view,
    losses(_, mine, merged, report) {
      if (view(mine) !== view(merged)) report('overwritten', view(mine))
    },
    draft: (editor, stamps) => {
      const write = (value: boolean): void => {
        editor.removeWhere(() => true)
        if (value === winner) editor.add(writeToken(stamps))
      }
      return {
        get value() {
          return view(editor.now)
        },
        enable: () => write(true),
        disable: () => write(false),
      }
    },
  })
}

/**
 * A priority queue, smallest element first. Use elements of the form `[priority, id]` if priorities can
 * be equal.
 */
export function pq(): MergeType<Relation, readonly Element[], PriorityDraft> {
  return relationType({
    name: 'pq',
    view: (value) => value,
    draft: (editor) => ({
      get values() {
        return editor.now
      },
      push: (element) => editor.add(elementOf(element)),
      pop: () => editor.takeFirst(),
    }),
  })
}

/** Messages in the order of their times. */
export function log(): MergeType<Relation, readonly Element[], LogDraft> {
  return relationType({
    name: 'log',
    check: (entry) => {
      if (typeof pairOf(entry)[0] !== 'number') throw invalid('an entry of a log is [time, message]')
    },
    view: (value) => value,
    draft: (editor) => ({
      append: (message, at) => {
        const latest = editor.now.at(-1)
        const next = latest === undefined ? 1 : Math.floor(pairOf(latest)[0] as number) + 1
        editor.add([elementOf(at ?? next), elementOf(message)])
      },
    }),
  })
}

/** Returns the two parts of a pair, and throws for any other element. */
export function pairOf(pair: Element): readonly [Element, Element] {
  if (typeof pair !== 'object' || pair === null || !isList(pair) || pair.length !== 2) throw invalid(MESSAGES.notPair())
  return pair as unknown as readonly [Element, Element]
}
