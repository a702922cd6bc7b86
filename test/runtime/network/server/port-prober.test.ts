import { expect, test } from 'vitest'
import type { PortState } from '../../../../packages/runtime/src/network/websocket/probe-port.ts'
import { PortProber } from '../../../../packages/runtime/src/network/server/port-prober.ts'

const SERVER = { id: 'r1', storeId: 's1' }

/** `answers`: the result of each probe. The last result repeats. */
function setUp(...answers: PortState[]) {
  const gone: unknown[] = []
  const world = { gone, linked: false, probes: 0 }
  const probe = async () => answers[Math.min(world.probes++, answers.length - 1)]!
  const prober = new PortProber(
    probe,
    () => world.linked,
    (server) => gone.push(server),
  )
  return { prober, world }
}

test('a port that refuses after a lost link is reported, even if it closes a moment later', async () => {
  const { prober, world } = setUp('open', 'open', 'refused')
  await prober.onLinked('r1', 'host:1')
  await prober.onUnlinked(SERVER)
  expect(world.gone).toEqual([SERVER])
})

test('a port that has never answered this host is not reported', async () => {
  const { prober, world } = setUp('refused')
  await prober.onLinked('r1', 'host:1')
  await prober.onUnlinked(SERVER)
  expect(world.gone).toEqual([])
})

test.each(['open', 'silent'] as const)('a port that is %s after a lost link is not reported', async (answer) => {
  const { prober, world } = setUp('open', answer)
  await prober.onLinked('r1', 'host:1')
  await prober.onUnlinked(SERVER)
  expect(world.gone).toEqual([])
})

test('a server that has reconnected is not reported', async () => {
  const { prober, world } = setUp('open', 'refused')
  await prober.onLinked('r1', 'host:1')
  world.linked = true
  await prober.onUnlinked(SERVER)
  expect(world).toMatchObject({ gone: [], probes: 1 })
})
