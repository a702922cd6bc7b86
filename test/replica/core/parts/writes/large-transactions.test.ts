// A renewal cannot overtake entries that have an index, so the work ahead of it must be bounded, even if the entries are
// few (PROTOCOL 5 R9, R10).
import { NEWEST_PROTOCOL } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { DueEntries } from '../../../../../packages/replica/src/core/services/due-entries.ts'
import { SLICE } from '../../../../../packages/replica/src/core/tuning.ts'
import { encodeTxn } from '../../../../../packages/vkv/src/core/wire/operations/txn-operations.ts'
import { STEP_PUT } from '../../../../../packages/vkv/src/core/wire/operations/step-cursor.ts'
import { packed, TestClerk } from '../../../support/clerk.ts'
import { StoreClient } from '../../../support/store-client.ts'

test('of the large transactions of a hundred clients, a primary admits only a few before it applies them', () => {
  const { c } = new StoreClient().setup
  const clerks = new Map(Array.from({ length: 100 }, (_, i) => [i + 2, new TestClerk(c, i + 2, 'a')]))
  c.onClient = (server, connection, message) => clerks.get(connection)?.on(server, message)
  for (const clerk of clerks.values()) clerk.register()
  expect(c.run(1_000, () => [...clerks.values()].every(({ clerkId }) => clerkId > 0))).toBe(true)
  const core = c.server('a').core!
  const before = core.view.nextIndex
  for (const [connection, { clerkId }] of clerks) {
    const put = (n: number) =>
      ({ kind: STEP_PUT, key: Buffer.from(`${clerkId}/${n}`), value: new Uint8Array(100) }) as const
    const success = Array.from({ length: 1_000 }, (_, n) => put(n))
    const ops = packed([encodeTxn({ guards: [], comparisons: [], success, failure: [] })])
    const message = { kind: 'requests', clerkId, firstRequestId: 1, firstIncomplete: 1, count: 1, ops } as const
    core.step(c.now, { kind: 'client', version: NEWEST_PROTOCOL, connection, message })
  }
  expect(core.view.nextIndex - before).toBeGreaterThan(1)
  expect(core.view.nextIndex - before).toBeLessThan(10)
})

/** A backup whose jobs take six slices each, as a transaction of a thousand steps does. */
function slowBackup() {
  const applier = { work: 0, pauseAt: Infinity }
  const due = new DueEntries(applier as never)
  function* job() {
    for (let slices = 0; slices < 6; slices++) yield void (applier.work += SLICE.work)
  }
  /** Adds jobs twice as fast as they run. Returns the most slices in a row during which acknowledgements are withheld. */
  function longestStall(add: () => void): number {
    let [stall, longest] = [0, 0]
    for (let slice = 0; slice < 3_000; slice++) {
      if (stall === 0 && slice % 3 === 0) add()
      due.nextSlice()
      due.advance()
      stall = due.isOverfull ? stall + 1 : 0
      longest = Math.max(longest, stall)
    }
    return longest
  }
  return { due, job, longestStall }
}

test('a backup that is half as fast as its primary catches up often, and so briefly', () => {
  const { due, job, longestStall } = slowBackup()
  const bytes = new Uint8Array(100_000)
  const slices = longestStall(() => due.record({ entries: 1 } as never, bytes, job()))
  expect(slices).toBeGreaterThan(0)
  expect(slices).toBeLessThan(100)
})

test('long queries do not make a backup withhold its acknowledgements', () => {
  const { due, job, longestStall } = slowBackup()
  expect(longestStall(() => due.add(job()))).toBe(0)
})
