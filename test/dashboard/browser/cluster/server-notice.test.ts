// The outcome of a button in the table of servers is shown for as long as it is true.
import { expect, test } from 'vitest'
import { isStillTrue } from '../../../../packages/dashboard/src/browser/cluster/server-notice.ts'

const look = (primary: string, silence: string | null) => ({ members: [primary], servers: [{ id: 'r2', silence }] })
const [healthy, silent, moved] = [look('r1', null), look('r1', 'no answer'), look('r2', null)]

test.each([
  ['kill', true, silent, healthy],
  ['pause', true, silent, healthy],
  ['resume', true, silent, healthy],
  ['handover', true, moved, healthy],
  ['handover', false, healthy, silent],
])('the outcome of %s (done: %s) goes when the cluster has moved on', (what, isDone, whileTrue, later) => {
  const action = { what, id: 'r2', isDone, before: healthy }
  expect(isStillTrue(action, whileTrue, 60_000)).toBe(true)
  expect(isStillTrue(action, later, 60_000)).toBe(false)
  // The first updates may not show the action's effect yet.
  expect(isStillTrue(action, later, 0)).toBe(true)
})
