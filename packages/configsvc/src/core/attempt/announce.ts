// ANNOUNCE (PROTOCOL 2.2) makes its recipient dial the members of the next epoch.
import type { ConfigToReplica, NodeId } from '@coppice/protocol'
import type { AttemptEnv } from './attempt.ts'

type Announce = Extract<ConfigToReplica, { kind: 'announce' }>

/** S8: the targets can copy from an undialable source only over a link that the source has opened. */
export function toUndialable(
  env: AttemptEnv,
  sources: readonly NodeId[],
  next: Omit<Announce, 'kind'>,
): [NodeId, Announce][] {
  const { group, epoch, prev, members } = next
  const undialable = sources.filter((id) => env.detector.judge.isUndialable(id))
  return undialable.map((id) => [id, { kind: 'announce', group, epoch, prev, members }])
}
