// Selects a group of a process in an HTTP request, with the query parameter `group`.
import type { GroupName } from '@coppice/protocol'

/** Adds the group to the path. */
export function pathOfGroup(path: string, group: GroupName): string {
  const { pathname, searchParams } = new URL(`http://server${path}`)
  searchParams.set('group', group)
  return `${pathname}?${searchParams.toString()}`
}

/** Returns undefined if the path names no group. */
export function groupInPath(path = ''): GroupName | undefined {
  const url = `http://server${path}`
  // The request target `*` is not a path.
  if (!path.startsWith('/') || !URL.canParse(url)) return undefined
  return new URL(url).searchParams.get('group') ?? undefined
}
