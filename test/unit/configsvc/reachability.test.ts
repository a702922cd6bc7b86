// An operator's changes while the peers of a member cannot dial it (PROTOCOL S8).
import { expect, test } from 'vitest'
import { Network } from './network.js'

test('the primary can be removed although the next member cannot be dialed, and another member then leads', () => {
  const net = new Network({ replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  net.failsDials('r2')
  net.failsDials('r2')
  net.runFor(100)
  expect(net.reconfigure(['r2', 'r3'])).toMatchObject({ ok: true })
  net.untilActive(['r3', 'r2'])
})
