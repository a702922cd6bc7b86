// Recognizes the command arguments that take the id of a server or a session. Completion must fetch such ids from the
// cluster.

export const LIVE_IDS = ['servers', 'sessions'] as const
export type LiveIds = (typeof LIVE_IDS)[number]

const SERVERS: ReadonlySet<string> = new Set(['server', 'id', 'ids', 'old', 'new', 'old-id'])

/** Returns the kind of id that an argument of the command at `path` takes, or undefined if it takes none. */
export function liveIdsOf(path: string, argument: string): LiveIds | undefined {
  if (!SERVERS.has(argument)) return undefined
  return path.includes(' session ') ? 'sessions' : 'servers'
}
