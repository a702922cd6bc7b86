// The figures of queues for a caller that may not see their names.
import { unattendedJobs } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import { withHiddenNames } from '../../../packages/monitoring/src/metrics/hidden-names.ts'

const COUNTS = {
  ready: 1,
  delayed: 0,
  running: 0,
  dead: 0,
  oldestReadyMs: 5,
  started: 0,
  waitedMs: 0,
  completed: 0,
  failed: 0,
}
const queue = (workers: number, isPaused = false) => ({ ...COUNTS, name: 'secret', workers, isPaused })

test('a queue without a worker is noticed beside one that has some, unless it is paused', () => {
  const isNoticed = (isPaused: boolean): boolean =>
    withHiddenNames({ replica: { queues: [queue(2), queue(0, isPaused)] } }).replica.queues.some(unattendedJobs)
  expect([isNoticed(false), isNoticed(true)]).toEqual([true, false])
})

test('the queues that doctor reports lose their names', () => {
  const troubled = { name: 'secret', dead: 1, unattended: 0, oldestReadyMs: 0 }
  expect(withHiddenNames({ replica: { troubledQueues: [troubled] } }).replica.troubledQueues).toEqual([
    { ...troubled, name: '…' },
  ])
})
