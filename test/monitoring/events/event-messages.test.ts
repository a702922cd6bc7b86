// Every event that a server logs has a readable description.
import { describeEvent } from '@coppice/monitoring/diagnostics'
import { EVENT_NAMES } from '@coppice/protocol'
import { expect, test } from 'vitest'

test.each([...EVENT_NAMES, 'warning', 'error'] as const)(
  'the event %s has a message, also without its fields',
  (name) => {
    const message = describeEvent({ name, fields: {} })
    expect(message).toMatch(/^[a-z]/)
    expect(message).not.toMatch(/undefined|null|object/)
  },
)

test.each([
  ['activated', { epoch: 4, members: ['r1', 'r2', 'r3'], start: 9 }, 'serves in epoch 4 with r1, r2 and r3'],
  ['attemptStep', { step: 'seal', epoch: 5, prev: 4, members: ['r1'] }, 'seals epoch 4 at r1'],
  ['attemptStep', { step: 'aStepOfLater' }, 'reached the reconfiguration step aStepOfLater'],
  ['diskLow', { freeDiskBytes: 3.7 * 2 ** 20 }, 'has only 3 MiB left on its disk'],
  ['linkRefused', { from: '10.0.0.9:4711', reason: 'no hello' }, 'refused a connection from 10.0.0.9:4711: no hello'],
  ['loopStalled', { sleptMs: 12_345 }, 'stalled for 12 s'],
  ['primaryClaimed', { epoch: 2, group: 'orders' }, 'is the primary of epoch 2 (group orders)'],
] as const)('the event %s with %o is described in plain words', (name, fields, message) => {
  expect(describeEvent({ name, fields })).toBe(message)
})
