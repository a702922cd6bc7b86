// Rounds of pings (PROTOCOL 4): who waits is told, whatever the others do when they are.
import type { Sender } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Ping } from '../../../../../packages/replica/src/core/parts/reads/ping.ts'
import { fakeServices } from '../../../support/fake-services.ts'

/** A member that pings `b`. */
function setUp() {
  const sent: { epoch: number; round: number }[] = []
  const shared = {
    random: () => 0,
    scheduler: { activate: () => undefined },
    now: 0,
    options: { id: 'a' },
    meta: { epoch: 1 },
    members: ['a', 'b'],
    running: true,
    isMember: () => true,
    send: (_to: string, message: { epoch: number; round: number }) => sent.push(message),
  }
  const ping = new Ping(fakeServices(shared))
  const answer = (): void => {
    const { epoch, round } = sent.at(-1)!
    ping.onPong({ id: 'b' } as Sender, { kind: 'pong', epoch, round, ok: true })
  }
  return { ping, answer }
}

test('callbacks that join the next round from within a round are all called again', () => {
  const { ping, answer } = setUp()
  const reported: string[] = []
  ping.join(() => reported.push('first'))
  for (const name of ['x', 'y', 'z']) ping.join(() => ping.join(() => reported.push(name)))
  for (let i = 0; i < 5; i++) answer()
  expect(reported).toEqual(['first', 'x', 'y', 'z'])
})

test('the end of the epoch also ends the next round', () => {
  const { ping } = setUp()
  const reported: string[] = []
  for (const name of ['running', 'next']) ping.join((outcome) => reported.push(`${name} ${outcome}`))
  ping.abort()
  expect(reported).toEqual(['running refused', 'next refused'])
  expect(ping.wakeAt).toBe(Infinity)
})
