// The pace of a moved replica's inquiries, on a clock of its own.
import { StoreGuard, type GuardHost } from '@coppice/protocol'
import { expect, test } from 'vitest'

const VOTER = { id: 'c3', storeId: 'c3-store', incarnation: 'i', address: 'h3:7101', moves: 0, uptimeMs: 1 }

/** Runs a replica that has moved, beside one voter that needs `answerMs` for each inquiry and leads from `leadsAt` on. */
function admission(answerMs: number, leadsAt: number): { admittedAt: number; busyMs: number } {
  let [now, busyMs, admittedAt] = [0, 0, Infinity]
  const timers: { at: number; run: () => void }[] = []
  const host: GuardHost = {
    now: () => now,
    after: (ms, run) => void timers.push({ at: now + ms, run }),
    facts: () => ({ configServers: [VOTER], voters: [], isFormed: true, isLeader: false, isRelocated: false }),
    inquire: ({ address }, _inquiry, done) => {
      if (address !== VOTER.address) return host.after(1, done)
      if (now < leadsAt) busyMs += answerMs
      const testimony = { isWaiting: false, isLeader: now >= leadsAt, isRelocated: false, configServers: [] }
      host.after(answerMs, () => done({ from: VOTER, testimony }))
    },
    onMoved: () => (admittedAt = now),
    registeredAt: () => undefined,
    store: () => undefined,
    unlink: () => undefined,
    onCopy: () => expect.unreachable(),
    yieldTo: () => expect.unreachable(),
    restart: () => expect.unreachable(),
  }
  const stored = { own: { storeId: 'r1-store', address: 'old:7111', moves: 0 }, others: [], confirmed: [] }
  const guard = new StoreGuard(host, { id: 'r1', storeId: 'r1-store', incarnation: 'i', address: 'new:7111' }, stored)
  while (guard.isWaiting) {
    const next = timers.sort((x, y) => x.at - y.at).shift()!
    now = next.at
    next.run()
  }
  return { admittedAt, busyMs }
}

test('a replica that waits for an election leaves a slow voter most of its time', () => {
  const { admittedAt, busyMs } = admission(500, 20_000)
  expect(busyMs).toBeLessThanOrEqual(20_000 / 4)
  expect(admittedAt).toBeLessThanOrEqual(23_000)
})

test('a replica is admitted within a second of the election if the voter is prompt', () => {
  expect(admission(5, 20_000).admittedAt).toBeLessThanOrEqual(21_000)
})
