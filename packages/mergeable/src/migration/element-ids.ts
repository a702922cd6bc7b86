// The ids that migrations give to the elements of a `listOf`. An id shows how it was made:
//
//   m<type version>.<hash of a path>:<hash of a key>   from the key that the element had in the collection at that path
//   v<type version>:<hash of a view>                   from the element's content; 0.3.0 made all its ids in this way
//   any other                                          by an edit; a migration from a `listOf` keeps the id
//
// A suffix `:2`, `:3` and so on distinguishes elements of one list that would have the same id.
import type { MergeType } from '../merge-type.ts'
import { type Step, traitsOf } from '../structure/traits.ts'
import { Item, type Items } from '../types/list-items.ts'
import { mapChildren, type Member } from './collections.ts'

/** The scheme of ids that are made from content. Such an id changes with every edit before the migration. */
export const BY_CONTENT = 'content'
/** The scheme of ids that edits have made. */
export const BY_EDIT = 'edit'

/** The member of an old value from which a migration has made an element. */
export type Origin = Omit<Member, 'route'>

/** Returns the id of the element that a member of a value of `typeVersion` becomes. */
export function idOfMember(typeVersion: number, { path, kind, step }: Origin): string {
  if (kind === 'listOf') return step as string
  return `m${typeVersion}.${hashOf(JSON.stringify(path)).split('-')[0]}:${hashOf(String(step))}`
}

export function idOfContent(typeVersion: number, content: string): string {
  return `v${typeVersion}:${hashOf(content)}`
}

/** Returns `id`, with a suffix if it is taken, and adds the result to `taken`, which counts the uses of each id. */
export function uniqueId(id: string, taken: Map<string, number>): string {
  let unique = id
  while (taken.has(unique)) {
    taken.set(id, taken.get(id)! + 1)
    unique = `${id}:${taken.get(id)}`
  }
  taken.set(unique, 1)
  return unique
}

/** Splits an id into its scheme and the hash of its key. Except for BY_CONTENT, one element has one id per scheme. */
export function parseId(id: string): { readonly scheme: string; readonly key: string } {
  const [, scheme, key] = /^(m\d+\.[^:]+|v\d{1,10}):([^:]+)/.exec(id) ?? []
  if (scheme === undefined) return { scheme: BY_EDIT, key: hashOf(id) }
  return { scheme: scheme.startsWith('v') ? BY_CONTENT : scheme, key: key! }
}

/** Two 32-bit multiplicative hashes of a text, with different multipliers. */
export function hashOf(text: string): string {
  return [0x0100_0193, 0x5bd1_e995]
    .map((multiplier) => {
      let hash = 0x811c_9dc5
      for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ text.charCodeAt(i), multiplier)
      return (hash >>> 0).toString(36)
    })
    .join('-')
}

/** Changes of element ids, as a tree that follows the paths of a value. Its keys are the old ids. */
export type Renaming = ReadonlyMap<Step, { readonly id?: string | undefined; readonly inner: Renaming }>

export function renamed(type: MergeType, value: unknown, renaming: Renaming | undefined): unknown {
  const { container } = traitsOf(type)
  if (container === undefined || renaming === undefined || renaming.size === 0) return value
  const result = mapChildren(container, value, (child, each, step) => renamed(child, each, renaming.get(step)?.inner))
  if (container.kind !== 'listOf') return result
  // An element that is not renamed gives way if another element takes its id.
  const taken = new Map([...renaming.values()].flatMap(({ id }) => (id === undefined ? [] : [[id, 1] as const])))
  return (result as Items).map(({ id, value: each }) => new Item(renaming.get(id)?.id ?? uniqueId(id, taken), each))
}
