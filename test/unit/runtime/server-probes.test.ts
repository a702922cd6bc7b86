import { expect, test } from 'vitest'
import type { PortState } from '../../../packages/runtime/src/websocket/probe-port.js'
import { PortProber } from '../../../packages/runtime/src/server/port-prober.js'

const SERVER = { id: 'r1', storeId: 's1' }

/** `answers`: what each knock finds, the last one again and again. */
function setUp(...answers: PortState[]) {
  const gone: unknown[] = []
  const world = { gone, linked: false, knocks: 0 }
  const knock = async () => answers[Math.min(world.knocks++, answers.length - 1)]!
  const prober = new PortProber(
    knock,
    () => world.linked,
    (server) => gone.push(server),
  )
  return { doors: prober, world }
}

test('onUnlinked_portRefuses_isTold_evenIfItClosesAMomentLater', async () => {
  const { doors, world } = setUp('open', 'open', 'refused')
  await doors.onLinked('r1', 'host:1')
  await doors.onUnlinked(SERVER)
  expect(world.gone).toEqual([SERVER])
})

test('onUnlinked_portNeverAnsweredFromHere_saysNothing', async () => {
  const { doors, world } = setUp('refused')
  await doors.onLinked('r1', 'host:1')
  await doors.onUnlinked(SERVER)
  expect(world.gone).toEqual([])
})

test.each(['open', 'silent'] as const)('onUnlinked_port%s_saysNothing', async (answer) => {
  const { doors, world } = setUp('open', answer)
  await doors.onLinked('r1', 'host:1')
  await doors.onUnlinked(SERVER)
  expect(world.gone).toEqual([])
})

test('onUnlinked_linkedAgain_saysNothing', async () => {
  const { doors, world } = setUp('open', 'refused')
  await doors.onLinked('r1', 'host:1')
  world.linked = true
  await doors.onUnlinked(SERVER)
  expect(world).toMatchObject({ gone: [], knocks: 1 })
})
