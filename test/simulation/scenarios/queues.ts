// Directed scenarios in which workers run jobs while members fail, and restart from snapshots.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

const scenario = (name: string, valueFiles: boolean): Scenario =>
  scripted(
    name,
    async (s) => {
      const untilCompletions = async (count = 25): Promise<void> => {
        const enough = s.w.queues.completed + count
        check(await s.until(() => s.w.queues.completed >= enough, 20_000), 'I10', () => 'no job is completed')
      }
      const [primary, backup] = s.members
      for (const member of [backup!, primary!]) {
        await untilCompletions()
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      // Each pause suspends the workers' sessions in the middle of their jobs, and the store then keeps those sessions.
      for (let i = 0; i < 8; i++) {
        await untilCompletions(8)
        for (const member of s.members) member.pause(1_200)
      }
      await untilCompletions()
    },
    { queues: true, clients: 1, valueFiles, snapshotEveryBytes: 10_000, minLogBytesKept: 0, healMs: 50_000 },
  )

export const QUEUE_SCENARIOS: readonly Scenario[] = [
  scenario('jobs-are-run', false),
  scenario('jobs-in-value-files', true),
]
