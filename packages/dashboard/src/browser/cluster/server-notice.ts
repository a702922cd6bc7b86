// Decides for how long the outcome of a button in the table of servers is true.
import type { ClusterLook, SeenServer } from '../api/cluster-api.ts'

/** The updates may take this long to show the effect of an action, in ms. */
const SETTLE_MS = 3_000

type Look = Pick<ClusterLook, 'members'> & { readonly servers: readonly Pick<SeenServer, 'id' | 'silence'>[] }

export interface ServerAction {
  readonly what: string
  readonly id: string
  readonly isDone: boolean
  /** The cluster as it was when the button was pressed. */
  readonly before: Look
}

/** `ageMs` is the time since the server answered the action. */
export function isStillTrue({ what, id, isDone, before }: ServerAction, now: Look, ageMs: number): boolean {
  const isSilent = ({ servers }: Look): boolean => servers.some((each) => each.id === id && each.silence !== null)
  if (ageMs < SETTLE_MS) return true
  // A refusal holds until the server or the members change.
  if (!isDone) return isSilent(now) === isSilent(before) && now.members.join() === before.members.join()
  // The other outcomes say that the server is paused, or is yet to be restarted.
  return what === 'handover' ? now.members[0] === id : isSilent(now)
}
