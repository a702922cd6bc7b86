// Directed scenarios for clients that only renew, each over one connection (PROTOCOL 6, rules K2 and K3).
import { Db, type HeldLock, type Session } from '@coppice/vkv/core'
import { check, type ClientHost } from '@coppice/sim/internal/kit'
import { checkStillHeld } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { untilDone } from '../kit/slow-kit.ts'

const CLIENTS = 12
const TTL_MS = 6_000

/** Runs `faults` under a fleet, which must keep its sessions or locks, and end with one connection for each client. */
function underFleet(
  name: string,
  faults: (s: Script, hosts: readonly ClientHost[]) => Promise<void>,
  holdOf = (db: Db, _i: number): Promise<Session | HeldLock> => db.session({ ttl: TTL_MS }),
): Scenario {
  return untilDone(name, async (s) => {
    const clients = Array.from({ length: CLIENTS }, (_, i) => s.client(`quiet-${i}`))
    const holders = []
    for (const [i, { clerk }] of clients.entries()) {
      const db = new Db(clerk, { text: s.c.text })
      holders.push(await holdOf(db, i))
      await s.sleep(TTL_MS / 3 / CLIENTS)
    }
    const signals = holders.map(({ signal }) => signal)
    await s.sleep(TTL_MS)
    await faults(
      s,
      clients.map(({ host }) => host),
    )
    await s.sleep(2 * TTL_MS)
    for (const { aborted } of signals) checkStillHeld({ 'session or lock': { valid: !aborted } })
    for (const { host } of clients) {
      const { length } = host.links.filter(({ open }) => open)
      check(length === 1, 'I19', () => `the quiet client ${host.id} has ${length} connections`)
    }
    await Promise.all(holders.map((hold) => hold[Symbol.asyncDispose]()))
  })
}

/** Every second holder can be suspended, but none may need that. */
function lockOf(db: Db, i: number): Promise<HeldLock> {
  return db.lock(`job/${i}`, { suspend: i % 2 === 0 })
}

/** The member still answers its clients, and does not learn that it has been evicted. */
async function cutOffMember(s: Script): Promise<void> {
  const servers = [...s.c.replicas, ...s.c.configs].map((host) => host.id)
  s.cut(s.c.random.pick(s.members).id, servers)
}

export const QUIET_SCENARIOS: readonly Scenario[] = [
  underFleet('quiet-clients-survive-failures', async (s, hosts) => {
    for (const host of hosts) host.resetLinksTo(s.c.primary!.id)
    await s.sleep(TTL_MS)
    s.crash(s.c.primary!)
  }),
  underFleet('backup-is-killed-under-locks', async (s) => s.crash(s.c.random.pick(s.members.slice(1))), lockOf),
  underFleet('home-is-cut-off', cutOffMember),
  underFleet('home-is-cut-off-under-locks', cutOffMember, lockOf),
  underFleet('home-freezes', async (s) => s.c.random.pick(s.members).pause(3 * TTL_MS)),
]
