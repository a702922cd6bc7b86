// The pages of the lists that replicas serve. A request names its page with the parameter `cursor`.
import type { Listing } from '@coppice/dashboard'
import { HttpError } from '@coppice/runtime/server'

/** The maximum number of entries in a response, which is meant for people to read. */
export const PAGE_ENTRIES = 100

/** Reads a cursor that consists of `count` integers. Those of the first page are 0. */
export function numbersInCursor(url: URL, count: number): number[] {
  const cursor = url.searchParams.get('cursor') ?? ''
  const parts = cursor === '' ? Array<string>(count).fill('0') : cursor.split('-')
  if (parts.length === count && parts.every((part) => /^\d{1,15}$/.test(part))) return parts.map(Number)
  throw new HttpError(400, 'cursor must be the field "next" of the previous page')
}

/** `next` is the cursor of the next page, or undefined if there is none. */
export function pageOf<Entry>(entries: readonly Entry[], next: string | undefined): Listing<Entry> & { more: boolean } {
  return { more: next !== undefined, entries, next }
}
