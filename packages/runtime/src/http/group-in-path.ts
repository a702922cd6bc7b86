// Which of the groups of a process is asked by HTTP: `?group=` in the path.
import type { GroupName } from '@coppice/protocol'

/** The path, asked of this group. */
export function pathOfGroup(path: string, group: GroupName): string {
  const { pathname, searchParams } = new URL(`http://server${path}`)
  searchParams.set('group', group)
  return `${pathname}?${searchParams.toString()}`
}

/** undefined: the path names none. */
export function groupInPath(path = ''): GroupName | undefined {
  const url = `http://server${path}`
  // A request for `*` is for no path.
  if (!path.startsWith('/') || !URL.canParse(url)) return undefined
  return new URL(url).searchParams.get('group') ?? undefined
}
