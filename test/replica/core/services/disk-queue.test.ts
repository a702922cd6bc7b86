import { expect, test } from 'vitest'
import { DiskQueue } from '../../../../packages/replica/src/core/services/disk-queue.ts'
import { fakeServices } from '../../support/fake-services.ts'

test('a write that began after a pause keeps its duration when the pause is forgiven', () => {
  const durations: number[] = []
  const step = { now: 5_000, effects: [] }
  const disk = new DiskQueue(fakeServices(step), 0, { add: (ms: number) => durations.push(ms) } as never)
  disk.write([{ kind: 'record', bytes: new Uint8Array(1) } as never], 1)
  disk.forgive(5_000, 3_000)
  step.now = 5_002
  disk.onWritten(1)
  expect(durations).toEqual([2])
  expect(disk.recent.over(5_002)).toEqual({ count: 1, mean: 2, max: 2 })
})
