// Directed scenarios for clients that only renew, each over one connection (PROTOCOL 6, rules K2 and K3).
import { Db } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.js'
import { check } from '../kernel/violation.js'
import { checkStillHeld } from '../oracle/progress.js'
import type { Script } from './mutant-kit.js'
import type { Scenario } from './scenarios.js'
import { untilDone } from './slow-kit.js'

const CLIENTS = 12
const TTL_MS = 6_000

/** Runs `faults` under a fleet, which must keep its sessions and end with one connection for each client. */
function underFleet(name: string, faults: (s: Script, hosts: readonly ClientHost[]) => Promise<void>): Scenario {
  return untilDone(name, async (s) => {
    const clients = Array.from({ length: CLIENTS }, (_, i) => s.client(`quiet-${i}`))
    const sessions = []
    for (const { clerk } of clients) {
      sessions.push(await new Db(clerk, { text: s.c.text }).session({ ttl: TTL_MS }))
      await s.sleep(TTL_MS / 3 / CLIENTS)
    }
    await s.sleep(TTL_MS)
    await faults(
      s,
      clients.map(({ host }) => host),
    )
    await s.sleep(2 * TTL_MS)
    for (const session of sessions) checkStillHeld({ session })
    for (const { host } of clients) {
      const { length } = host.links.filter(({ open }) => open)
      check(length === 1, 'I19', () => `the quiet client ${host.id} has ${length} connections`)
    }
    await Promise.all(sessions.map((session) => session.close()))
  })
}

export const QUIET_SCENARIOS: readonly Scenario[] = [
  underFleet('quiet-clients-survive-failures', async (s, hosts) => {
    for (const host of hosts) host.resetLinksTo(s.c.primary!.id)
    await s.sleep(TTL_MS)
    s.crash(s.c.primary!)
  }),
  // The member still answers its clients, and does not learn that it has been evicted.
  underFleet('home-is-cut-off', async (s) => {
    const { id } = s.c.random.pick(s.members)
    s.cut(
      id,
      [...s.c.replicas, ...s.c.configs].map((host) => host.id),
    )
  }),
  underFleet('home-freezes', async (s) => s.c.random.pick(s.members).pause(3 * TTL_MS)),
]
