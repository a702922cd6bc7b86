// Scenarios about processes that cannot know how far the log's time has advanced, because they were partitioned or
// suspended (PROTOCOL 6, 9).
import { check } from '@coppice/sim/internal/kit'
import { Db } from '@coppice/vkv/core'
import { refusalOf, scripted } from '../kit/script.ts'
import type { Scenario } from '../kit/scenario.ts'

export const OUT_OF_TOUCH_SCENARIOS: readonly Scenario[] = [
  // A partitioned primary receives no renewals, and expires a session in a log that will never be committed.
  scripted(
    'deposed-primary-ends-a-session-that-lives-on',
    async (s) => {
      const { host, clerk } = s.client('owner')
      const session = await new Db(clerk, { text: s.c.text }).session({ ttl: 5_000 })
      s.w.endings.watch()
      s.w.endings.own(session, host)
      s.cut(s.members[0]!.id, [...s.c.names, host.id])
      await s.sleep(6_000)
      check(session.valid, 'endings', () => 'a session does not outlive a failover')
    },
    { healMs: 10_000 },
  ),
  // The reply that grants a lock arrives while the client's host is suspended, and no clock reveals the suspension. The
  // client later believes that it holds the expired lock, and only the fencing token stops its writes.
  scripted('lock-is-answered-in-a-sleep-that-no-clock-tells-of', async (s) => {
    const { host, clerk } = s.client('sleeper')
    const db = new Db(clerk, { text: s.c.text })
    await db.kv.put('guarded', 'before')
    const primary = s.members[0]!.view!
    const { nextIndex } = primary
    const asked = db.lock('l', { ttl: 800 })
    await s.until(() => primary.nextIndex > nextIndex)
    host.sleeps(2_000, false)
    const next = await new Db(s.client('next').clerk, { text: s.c.text }).lock('l')
    const late = await asked
    const isFenced = (await refusalOf(late.kv.put('guarded', 'late'))) === 'FENCED'
    check(late.token < next.token && isFenced, 'lock', () => 'a holder writes under a lock that another has')
  }),
]
