// The messages of clients that wait while a core is being loaded.
import { MAX_UNCOMMITTED_BYTES, NEWEST_PROTOCOL } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { LoadingInbox, type ClientInput } from '../../../../../packages/replica/src/core/parts/inbox/loading-inbox.ts'

function requests(connection: number, buffer: Uint8Array, start = 0): ClientInput {
  const ops = { buffer, start, end: buffer.length }
  const run = { clerkId: 1, firstRequestId: 1, firstIncomplete: 1, count: 1 }
  return { kind: 'client', connection, version: NEWEST_PROTOCOL, message: { kind: 'requests', ...run, ops } }
}

test('a waiting request survives its receive buffer, and is released once', () => {
  const inbox = new LoadingInbox(() => expect.unreachable())
  const read = Uint8Array.of(9, 9, 1, 2, 3)
  inbox.hold(requests(1, read, 2))
  read.fill(0xee)
  expect(inbox.release()).toEqual([requests(1, Uint8Array.of(1, 2, 3))])
  expect(inbox.release()).toEqual([])
})

test('the client that fills the budget is refused, and a client that leaves frees its share', () => {
  const refused: string[] = []
  const inbox = new LoadingInbox((connection, { reason }) => refused.push(`${connection} ${reason}`))
  const quarter = new Uint8Array(MAX_UNCOMMITTED_BYTES / 4)
  for (const connection of [1, 1, 2, 3, 3]) inbox.hold(requests(connection, quarter))
  inbox.hold({ kind: 'clientGone', connection: 3 })
  for (const connection of [4, 4]) inbox.hold(requests(connection, quarter))
  expect(refused).toEqual(['1 overloaded', '1 overloaded'])
  expect(inbox.release().map((each) => each.connection)).toEqual([2, 4, 4])
})

test('a waiting watch survives its receive buffer', () => {
  const inbox = new LoadingInbox(() => expect.unreachable())
  const read = Uint8Array.of(1)
  const message = {
    kind: 'watch',
    watchId: 1,
    stream: 0,
    exact: true,
    topic: read,
    view: read,
    from: 0,
    credit: 1,
  } as const
  inbox.hold({ kind: 'client', connection: 1, version: NEWEST_PROTOCOL, message })
  read.fill(0xee)
  expect(inbox.release()).toMatchObject([{ message: { topic: Uint8Array.of(1), view: Uint8Array.of(1) } }])
})
