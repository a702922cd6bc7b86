// Scenarios about calls: lost replies, repeated requests and expiring client sessions (PROTOCOL 6).
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

export const CALL_SCENARIOS: readonly Scenario[] = [
  // Clients are paused for longer than the ttl of their sessions. Their next calls must report the expiry, and must not
  // be executed twice.
  scenario(
    'sessions-expire',
    (c) => {
      for (let time = START_MS; time < 9_000; time += 300) c.kernel.at(time, () => c.workload?.pauseSomeClient(3_500))
    },
    { params: { ...NEW_GROUP_PARAMS, clerkTtlMs: 2_000 } },
  ),
  // Replies are lost repeatedly, so clerks resend requests that were already executed.
  scenario('replies-lost', (c, n) => {
    for (let time = START_MS; time < 8_500; time += 40) c.kernel.at(time, () => n.inject('resetLink'))
  }),
  scenario('replies-lost-in-failovers', (c, n) => {
    for (let time = START_MS; time < 8_500; time += 60) c.kernel.at(time, () => n.inject('resetLink'))
    for (let time = START_MS; time < 8_500; time += 1_900) c.kernel.at(time, () => n.inject('crashPrimary'))
  }),
]
