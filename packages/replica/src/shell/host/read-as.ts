// Runs one query on this process's state machine, with the permissions of an HTTP caller.
import { readU32, writeU32 } from '@coppice/protocol'
import type { HostWire, CallerCredentials, HttpRefusal } from '@coppice/runtime/server'

/** Queries this replica's state machine with the given credentials. */
export type ReadAs = (who: CallerCredentials, query: Uint8Array) => Promise<Uint8Array | HttpRefusal>

/** Runs one query with the caller's permissions. The result may be slightly stale, which is acceptable for display. */
export async function readAs(
  wire: HostWire<'replica'>,
  who: CallerCredentials,
  query: Uint8Array,
): Promise<Uint8Array | HttpRefusal> {
  const buffer = new Uint8Array(4 + query.length)
  writeU32(buffer, 0, query.length)
  buffer.set(query, 4)
  const ops = { buffer, start: 0, end: buffer.length }
  const answer = await wire.ask(who, {
    kind: 'reads',
    firstReadId: 1,
    minEpoch: 0,
    minIndex: 0,
    stale: true,
    count: 1,
    ops,
  })
  if (answer.kind === 'refused') {
    const { reason, message } = answer
    return { status: reason === 'denied' ? 403 : 503, words: message === '' ? `refused: ${reason}` : message }
  }
  if (answer.kind !== 'readReplies') throw new Error(`the replica answered a query with ${answer.kind}`)
  // The layout is: u32 position of the query in the request · u32 length · bytes
  const { replies } = answer
  const at = replies.start + 8
  return replies.buffer.slice(at, at + readU32(replies.buffer, replies.start + 4))
}
