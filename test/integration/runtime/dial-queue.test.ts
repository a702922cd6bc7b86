import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { queueDial } from '../../../packages/runtime/src/link/dial-queue.js'

test('a process begins 128 connections in a turn, in order, and none that was cancelled', async () => {
  const begun: number[] = []
  const cancels = Array.from({ length: 300 }, (_, i) => queueDial(() => begun.push(i)))
  expect(begun).toHaveLength(128)
  cancels[200]!()
  await nextTurn()
  expect(begun).toHaveLength(256)
  await nextTurn()
  expect(begun).toEqual([...cancels.keys()].filter((i) => i !== 200))
})
