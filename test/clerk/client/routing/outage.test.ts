// How a clerk notices the end of an outage while its calls fail fast.
import { expect, test, vi } from 'vitest'
import { Outage } from '../../../../packages/clerk/src/client/routing/outage.ts'
import type { Routing } from '../../../../packages/clerk/src/client/routing/routing.ts'

const TICK_MS = 100

test('the last tick of an idle clerk starts a probe, even if a large message has just arrived', () => {
  const member = { arrivingAt: -Infinity }
  let hasWrites = true
  const probe = vi.fn(() => Promise.resolve())
  const outage = new Outage({
    routing: { members: { all: () => [member] } } as unknown as Routing,
    hasWrites: () => hasWrites,
    hasCalls: () => false,
    probe,
    onChange: () => undefined,
  })
  outage.isWanted = true
  let now = 0
  while (!outage.stopsWrites) outage.tick((now += TICK_MS), TICK_MS, 0)
  expect(probe).not.toHaveBeenCalled()

  hasWrites = false
  member.arrivingAt = now
  outage.tick(now + TICK_MS, TICK_MS, 0)
  expect(probe).toHaveBeenCalledOnce()
})
