// When the fragments of a large message reach the socket.
import { BULK_WINDOW_BYTES } from '@coppice/protocol'
import type { Channel } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { SendQueue } from '../../../../packages/runtime/src/network/link/send-queue.ts'
import { afterSending } from '../../../../packages/runtime/src/process/time/turn.ts'

/** The bytes of a message that a socket with unlimited space has taken when the turn's entries are applied. */
function takenBeforeApplying(length: number): Promise<number> {
  let [taken, isCorked] = [0, false]
  const channel = {
    get bufferedBytes() {
      return isCorked ? taken : 0
    },
    send: (frame: Uint8Array) => void (taken += frame.length),
    cork: () => void (isCorked = true),
    uncork: () => void (isCorked = false),
  }
  new SendQueue(channel as unknown as Channel, () => expect.fail('the queue has given up')).send(new Uint8Array(length))
  return new Promise((resolve) => afterSending(() => resolve(taken)))
}

test('a record of a megabyte is sent before its sender applies it', async () => {
  expect(await takenBeforeApplying(1e6)).toBeGreaterThan(1e6)
})

test('a much larger message does not hold up the rest of the turn', async () => {
  expect(await takenBeforeApplying(8e6)).toBeLessThanOrEqual(BULK_WINDOW_BYTES)
})
