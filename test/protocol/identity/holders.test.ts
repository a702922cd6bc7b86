// The choice of one process per store at a server's links (PROTOCOL M1).
import { expect, test } from 'vitest'
import { Holders } from '../../../packages/protocol/src/identity/holders.ts'

const ORIGINAL = { id: 'r1', storeId: 's', incarnation: 'first', address: 'a:1', moves: 0, uptimeMs: 60_000 }
const COPY = { ...ORIGINAL, incarnation: 'second', uptimeMs: 0 }

function linkedToOriginal() {
  const clock = { now: 0 }
  const holders: Holders = new Holders(
    { now: () => clock.now, registeredAt: () => 'a:1', unlink: () => holders.onUnlinked(ORIGINAL), onCopy: () => {} },
    [],
    () => {},
  )
  holders.onLinked(ORIGINAL)
  return { clock, holders }
}

test('a restarted server gets a link as soon as all links of its former process have closed', () => {
  const { holders } = linkedToOriginal()
  holders.onLinked(ORIGINAL)
  holders.onUnlinked(ORIGINAL)
  expect(holders.refusalOf(COPY)).toContain('already runs at a:1')
  holders.onUnlinked(ORIGINAL)
  expect(holders.refusalOf(COPY)).toBeUndefined()
})

test('a moved store waits for the lease of the process that it displaces, which then stays out', () => {
  const { clock, holders } = linkedToOriginal()
  const moved = { ...COPY, address: 'b:1', moves: 1 }
  expect(holders.refusalOf(moved)).toContain('read lease')
  clock.now = 3_000
  expect(holders.refusalOf(ORIGINAL)).toContain('last used at b:1')
  expect(holders.refusalOf(moved)).toBeUndefined()
  holders.onLinked(moved)
  holders.onUnlinked(moved)
  expect(holders.refusalOf(ORIGINAL)).toContain('last used at b:1')
})
