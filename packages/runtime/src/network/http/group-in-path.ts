// The query parameter `group`, by which an HTTP request selects one of the groups that a server hosts.
import type { GroupName } from '@coppice/protocol'
import { urlOf } from './url.js'

/** @internal Returns the path with the query parameter `group` added. */
export function pathOfGroup(path: string, group: GroupName): string {
  const { pathname, searchParams } = new URL(`http://server${path}`)
  searchParams.set('group', group)
  return `${pathname}?${searchParams.toString()}`
}

/** Returns the value of the path's query parameter `group`, or undefined if there is none. */
export function groupInPath(path = ''): GroupName | undefined {
  return urlOf(path)?.searchParams.get('group') ?? undefined
}
