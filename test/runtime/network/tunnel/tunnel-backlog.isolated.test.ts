// Tests the delay of one caller's small message while others send much through the same tunnel.
import { setImmediate } from 'node:timers/promises'
import type { Channel } from '@coppice/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { Tunnel } from '../../../../packages/runtime/src/network/tunnel/tunnel.ts'

const KiB = 1024
const nothing = (): void => undefined
const IGNORING = { onOpen: nothing, onFrame: nothing, onDrain: nothing, onError: nothing, onClose: nothing }

/** Like the kernel's buffers, `frames` takes megabytes without any back pressure. */
function socketInto(frames: Uint8Array[]): Channel {
  const send = (frame: Uint8Array): void => void frames.push(frame)
  return { owner: IGNORING, bufferedBytes: 0, send, cork: nothing, uncork: nothing, close: nothing, cut: nothing }
}

test('a small frame overtakes the uploads of other channels, which then arrive in turns', async () => {
  const [forth, back]: [Uint8Array[], Uint8Array[]] = [[], []]
  const [near, far] = [socketInto(forth), socketInto(back)]
  const arrived: number[] = []
  const onChannel = (channel: Channel): void => {
    channel.owner = { ...IGNORING, onFrame: (frame) => arrived.push(frame[0]!) }
  }
  const ends = [new Tunnel(near, { onEnded: nothing }), new Tunnel(far, { onChannel, onEnded: nothing })] as const
  onTestFinished(() => ends.forEach((end) => end.close(1000, 'done')))
  const open = (): Channel => Object.assign(ends[0].open(false), { owner: IGNORING })
  const uploaders = [open(), open(), open()]
  const turns = Array.from({ length: 60 }, (_, i) => i % 3)
  for (const i of turns) uploaders[i]!.send(Buffer.alloc(128 * KiB, i))
  await setImmediate()
  open().send(Uint8Array.of(9))
  while (arrived.length <= turns.length) {
    await setImmediate()
    for (const frame of forth.splice(0)) far.owner.onFrame(frame, true)
    for (const frame of back.splice(0)) near.owner.onFrame(frame, true)
  }
  expect(arrived).toEqual(turns.toSpliced(2, 0, 9))
})
