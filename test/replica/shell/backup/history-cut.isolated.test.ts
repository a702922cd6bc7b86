// Tests a backup that cannot leave out old values at once.
import { expect, test, vi } from 'vitest'
import { cutHistory, type SnapshotSource } from '../../../../packages/replica/src/shell/backup/history-cut.ts'

const clock = vi.hoisted(() => ({ ms: 0 }))
vi.mock('@coppice/runtime', () => ({
  monotonicMs: () => clock.ms,
  sleep: async (ms: number) => void (clock.ms += ms),
}))

/** A replica whose snapshot covers the compaction only after a minute. */
function replica(state: object): SnapshotSource {
  const readyAt = clock.ms + 60_000
  const healthy = { history: { purgedBelow: 0, compactedBelow: 8 }, nextIndex: 10, commitIndex: 10, canSnapshot: true }
  return {
    end: () => ({ ...healthy, ...state }) as never,
    snapshotIndex: () => (clock.ms < readyAt ? 5 : 10),
    requestSnapshot: () => undefined,
    warn: () => undefined,
  }
}

test('during a transfer, a backup takes the postponed snapshot if that is new enough', async () => {
  const postponed = { index: 9 }
  expect(await cutHistory(replica({ postponedSnapshot: postponed }), 'uncompacted')).toEqual({ from: 8, postponed })
  expect(await cutHistory(replica({ postponedSnapshot: postponed }), 'none')).toEqual({ from: 10 })
})

test.each([{ canSnapshot: false }, { commitIndex: 9 }])(
  'with %o, a backup says that it has old values',
  async (state) => {
    expect(await cutHistory(replica(state), 'uncompacted')).toEqual({ from: 5, hasOldValues: true })
    await expect(cutHistory(replica(state), 'none')).rejects.toThrow('cannot be left out')
  },
)

test('a replica in memory does not wait for a snapshot, which would hold the history anyway', async () => {
  expect(await cutHistory({ ...replica({}), isInMemory: true }, 'uncompacted')).toMatchObject({ hasOldValues: true })
})
