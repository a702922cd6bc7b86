// Random edits of values of every type, through the drafts that users have.
import { edit, type MergeType } from '@coppice/mergeable'
import { nextNumber } from '../../kit/next-number.ts'
/** Tokens of a copy that nobody else has. */
export function stamps() {
  const by = `copy${nextNumber('copies')}`
  let n = 0
  return { by, fresh: () => `${by}:${++n}` }
}

const WORDS = ['sea', 'tent', 'map', '__proto__', 'constructor', 'ü', '🌊', '']

/** True in so many of a hundred cases. */
const often = (random: () => number, percent: number): boolean => random() * 100 < percent

/** One random change of a draft, by what the draft can do. */
// oxlint-disable-next-line typescript/no-explicit-any -- whatever draft a type has
export function change(draft: any, random: () => number, tag: string): void {
  const some = (n: number) => Math.floor(random() * n)
  const word = () => WORDS[some(WORDS.length)]
  const fresh = () => `${tag}${some(1e9)}`
  if (Array.isArray(draft)) change(draft[some(draft.length)], random, tag)
  else if ('at' in draft && 'keys' in draft) {
    if (often(random, 30)) draft.delete(word())
    else change(draft.at(word()), random, tag)
  } else if ('ids' in draft) {
    const id = draft.ids[some(draft.ids.length || 1)]
    const dice = random()
    if (id === undefined || dice < 0.4)
      draft.insert((each: unknown) => change(each, random, tag), some(draft.ids.length + 1))
    else if (dice < 0.6) draft.delete(id)
    else if (dice < 0.8) draft.move(id, some(draft.ids.length))
    else change(draft.at(id), random, tag)
  } else if ('isThere' in draft) {
    if (often(random, 30)) draft.clear()
    else change(draft.some, random, tag)
  } else if ('enable' in draft) draft[often(random, 50) ? 'enable' : 'disable']()
  else if ('addEdge' in draft) {
    const dice = random()
    if (dice < 0.6) draft.addEdge(some(6), some(6))
    else if (dice < 0.8) draft.deleteVertex(some(6))
    else draft.addVertex(some(9))
  } else if ('splice' in draft) draft.splice(some(draft.value.length + 1), 0, `${fresh()}\n`)
  else if ('set' in draft) draft.set(fresh())
  else if ('append' in draft) draft.append(fresh(), some(1e9))
  else if ('move' in draft) {
    const there = draft.values[some(draft.values.length || 1)]
    const dice = random()
    if (there === undefined || dice < 0.5) draft.insert(some(1e6), some(draft.values.length + 1))
    else if (dice < 0.75) draft.delete(there)
    else draft.move(there, some(draft.values.length))
  } else if ('pop' in draft) {
    if (often(random, 40)) draft.pop()
    else draft.push(some(1e6))
  } else if ('values' in draft && 'has' in draft) {
    if (often(random, 40)) draft.delete(word())
    else draft.add(word())
  } else if ('values' in draft) {
    const under = draft.values[some(draft.values.length || 1)]
    if (under !== undefined && often(random, 20)) draft.delete(under)
    else if (under === undefined) draft.add(some(1e6))
    else {
      try {
        draft.add(some(1e6), under, often(random, 50) ? 'left' : 'right')
      } catch {
        // The place is taken.
      }
    }
  } else if ('add' in draft) draft.add(some(11) - 5)
  else {
    const parts = Object.values(draft)
    change(parts[some(parts.length)], random, tag)
  }
}

/** A value that some edits of a new copy make of `from`. */
export function edited(type: MergeType, random: () => number, from = type.empty) {
  const own = stamps()
  let value = from
  for (let i = Math.floor(random() * 6); i >= 0; i--) {
    value = edit(type, value, own, (draft) => change(draft, random, `${own.by}.`))
  }
  return value
}
