// The window for a tunnel's bulk data, on a simulated path with unlimited buffers.
import { expect, test } from 'vitest'
import { BulkWindow } from '../../../../packages/runtime/src/network/tunnel/bulk-window.ts'

const FRAME_BYTES = 128 * 1024
const RUN_MS = 20_000

test.each([
  [2, 1],
  [2, 100],
  [100, 1],
  [100, 100],
])('the window fills a path of %i MB/s with a round trip of %i ms, and keeps its queue short', (rate, roundTripMs) => {
  const window = new BulkWindow()
  const frameMs = FRAME_BYTES / (rate * 1_000)
  const echoesAt: number[] = []
  let [freeAt, busyMs, longestQueueMs] = [0, 0, 0]
  for (let now = 0; now < RUN_MS;) {
    while (!window.isFull) {
      freeAt = Math.max(freeAt, now) + frameMs
      busyMs += frameMs
      if (window.onSent(now, FRAME_BYTES)) echoesAt.push(freeAt + roundTripMs)
    }
    longestQueueMs = Math.max(longestQueueMs, freeAt - now)
    now = echoesAt.shift()!
    window.onEcho(now)
  }
  expect(busyMs / RUN_MS).toBeGreaterThan(0.85)
  expect(longestQueueMs).toBeLessThan(300)
})
