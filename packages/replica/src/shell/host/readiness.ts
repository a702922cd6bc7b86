// Determines whether this replica can serve reads now, by sending it an empty read request as a client would. The check
// succeeds if the replica has a lease, or if the other members confirm its epoch.
import type { NodeId, ReadsMessage, RefusalReason } from '@coppice/protocol'
import type { HostWire } from '@coppice/runtime/server'

const NO_READS: ReadsMessage = {
  kind: 'reads',
  firstReadId: 0,
  minEpoch: 0,
  minIndex: 0,
  stale: false,
  count: 0,
  ops: { buffer: new Uint8Array(0), start: 0, end: 0 },
}

const MESSAGES: Partial<Record<RefusalReason, string>> = {
  moved: 'it is not a member of the current epoch',
  retry: 'it has no lease, and the other members do not answer',
  overloaded: 'too many reads are waiting',
}

/**
 * Returns the reason why the replica cannot serve reads, or undefined if it can. Rejects if the replica does not
 * answer.
 */
export async function whyNotReady(
  wire: Pick<HostWire<'replica'>, 'ask'>,
  id: NodeId,
  group: string,
): Promise<string | undefined> {
  const itself = { peer: { cluster: '', role: 'replica', id }, secure: true, token: '', group } as const
  const answer = await wire.ask(itself, NO_READS)
  if (answer.kind === 'readReplies') return undefined
  return answer.kind === 'refused' ? (MESSAGES[answer.reason] ?? answer.reason) : answer.kind
}
