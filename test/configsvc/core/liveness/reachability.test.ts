// An operator's changes while the peers of a member cannot dial it (PROTOCOL S8).
import { expect, test } from 'vitest'
import { Network } from '../../support/network.ts'

test('the primary can be removed although the next member cannot be dialed, and another member then leads', () => {
  const net = new Network({ replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  net.failsDials('r2')
  net.failsDials('r2')
  net.runFor(100)
  expect(net.reconfigure(['r2', 'r3'])).toMatchObject({ ok: true })
  net.untilActive(['r3', 'r2'])
})

test.each([
  ['can take over', 2 ** 40, 'r2'],
  ['have no free space', 0, 'r1'],
])('a leader beside the primary hands over if the backups %s', (_, freeDiskBytes, primary) => {
  const net = new Network({ replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  for (const id of ['r2', 'r3']) net.replicas.get(id)!.freeDiskBytes = freeDiskBytes
  net.runFor(500)
  const { id } = net.leader!
  const report = (): void => {
    net.failsDials(id, 'r1')
    net.after(200, report)
  }
  report()
  net.runUntil(() => net.eventsNamed('leadHandedOver').length > 0, 5_000, 'the handover')
  expect(net.main!.members[0]).toBe(primary)
})
