// Selects a group of a process in an HTTP request, with the query parameter `group`.
import type { GroupName } from '@coppice/protocol'
import { urlOf } from './url.js'

/** Adds the group to the path. */
export function pathOfGroup(path: string, group: GroupName): string {
  const { pathname, searchParams } = new URL(`http://server${path}`)
  searchParams.set('group', group)
  return `${pathname}?${searchParams.toString()}`
}

/** Returns undefined if the path names no group. */
export function groupInPath(path = ''): GroupName | undefined {
  return urlOf(path)?.searchParams.get('group') ?? undefined
}
