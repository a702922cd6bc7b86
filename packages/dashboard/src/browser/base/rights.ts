// What the viewer's token allows. The page neither offers nor requests anything else, so it causes no refusals.
import type { Rights } from '@coppice/protocol/internal/helpers'
import { ask, RequestError } from './requests.ts'
import { names } from './text.ts'
import { hexOf } from './value-text.ts'

let rights: Rights = { scopes: [], prefixes: [] }

/** Reads the viewer's rights, and returns what the group hosts. */
export async function loadRights(): Promise<'store' | 'machine'> {
  try {
    rights = await ask('rights', { key: '' })
    return 'store'
  } catch (error) {
    if (error instanceof RequestError && error.status === 204) return 'machine'
    throw error
  }
}

export const may = (scope: 'read' | 'write' | 'lock' | 'view'): boolean => rights.scopes.includes(scope)

/** Whether the token covers this name, and thus all names that begin with it. */
export function covers(hex: string): boolean {
  return rights.prefixes.length === 0 || rights.prefixes.some((prefix) => hex.startsWith(hexOf(prefix)))
}

/** The fewest prefixes that contain all covered names that begin with `hex`, in order. */
export function coveredWithin(hex: string): string[] {
  if (covers(hex)) return [hex]
  const within = [...new Set(rights.prefixes.map(hexOf))].filter((prefix) => prefix.startsWith(hex)).sort()
  return within.filter((prefix) => !within.some((other) => other !== prefix && prefix.startsWith(other)))
}

/** Why the viewer may not read this key or prefix; undefined if it may. */
export function whyUnreadable(hex: string): string | undefined {
  if (!may('read') && !may('view'))
    return 'Your token lacks the scope read. A user needs a role that may read a prefix.'
  if (covers(hex)) return undefined
  return `${may('view') ? 'Your roles cover' : 'Your token covers'} only names that begin with ${names(rights.prefixes.map((each) => JSON.stringify(each)))}.`
}
