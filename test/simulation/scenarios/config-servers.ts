// Directed scenarios about changes of the config servers themselves (PROTOCOL 1 P3, P6).
import { check, type ConfigHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

/** Asks for `old` to be replaced by a new server, which is returned. */
function replace(s: Script, old: ConfigHost | null): ConfigHost {
  const next = s.c.newConfigServer()
  s.c.requestConfigServers({ add: { id: next.id, address: next.address }, remove: old?.id ?? null })
  return next
}

function followers(s: Script): ConfigHost[] {
  return s.c.configs.filter((h) => h !== s.leader)
}

const count = (s: Script): number => s.c.oracle.registers.newest!.configServers.length

export const CONFIG_SERVER_SCENARIOS: readonly Scenario[] = [
  // The leader of four config servers adds a fifth server, and the other three do not learn of it. The leader and the
  // fifth server are then partitioned from those three. The three elect a new leader, which is asked to remove the old
  // leader before a majority has accepted the new leader's first proposal. Finally, one of the three is reconnected
  // with the two partitioned servers.
  scripted(
    'next-leader-changes-servers-at-once',
    async (s) => {
      const first = s.leader
      const others = followers(s)
      const ids = others.map((h) => h.id)
      const stop = s.lose((from, to, m) => from === first.id && m.kind === 'propose' && ids.includes(to))
      const fifth = replace(s, null)
      const added = (): boolean => fifth.view?.accepted('main')?.value.configServers.length === 5
      await s.until(added, 3_000)
      await s.sleep(20)
      for (const cutOff of [first, fifth]) s.cut(cutOff.id, ids)
      stop()
      const recommitted = s.lose((from, _to, m) => {
        return m.kind === 'propose' && ids.includes(from) && m.value.configServers.length === 4
      })
      await s.until(() => others.some((h) => h.view?.isLeader === true))
      const next = others.find((h) => h.view?.isLeader === true)!
      const fourth = others.find((h) => h !== next)!
      const apart = s.lose((_from, to, m) => m.kind === 'propose' && to === fourth.id)
      s.c.requestConfigServers({ add: null, remove: first.id })
      await s.until(() => count(s) === 3, 1_500)
      s.cut(
        fourth.id,
        ids.filter((id) => id !== fourth.id),
      )
      apart()
      recommitted()
      s.join(fourth.id, [first.id, fifth.id])
      await s.until(() => [first, fifth].some((h) => h.view?.isLeader === true), 6_000)
      await s.sleep(300)
    },
    { configServers: 4, healMs: 16_000 },
  ),
  // The leader and a second config server choose a value. The second server then loses its disk and returns under its
  // old name, and the leader crashes. The second server could now form a majority only with the third server, which has
  // not seen the value.
  scripted(
    'lost-store-is-asked-for-its-vote',
    async (s) => {
      const { leader } = s
      const [voter, behind] = followers(s)
      s.cut(behind!.id, s.c.names)
      await s.sleep(50)
      const { version } = s.c.oracle.registers.newest!
      const [primary, ...backups] = s.members
      s.c.requestReconfiguration([...backups, primary!])
      await s.until(() => s.c.oracle.registers.newest!.version > version)
      voter!.wipe()
      leader.crash()
      s.join(behind!.id, s.c.names)
      voter!.start()
      await s.until(() => [voter!, behind!].some((h) => h.view?.isLeader === true), 3_000)
      await s.sleep(100)
      leader.start()
      await s.until(() => s.c.leader !== undefined)
    },
    { healMs: 16_000 },
  ),
  // One server takes the place of another.
  scripted(
    'server-takes-the-place-of-another',
    async (s) => {
      const old = followers(s)[0]!
      replace(s, old)
      const gone = (): boolean => s.c.oracle.registers.newest!.formerConfigServers.includes(old.id)
      await s.until(gone)
      await s.sleep(200)
    },
    { healMs: 10_000 },
  ),
  // A new config server receives the leader's heartbeats, but the Paxos values reach it late.
  scripted(
    'values-reach-the-new-server-late',
    async (s) => {
      const known = s.c.configs.map((h) => h.id)
      const late = s.lose((_from, to, m) => m.kind === 'propose' && to.startsWith('c') && !known.includes(to))
      replace(s, null)
      await s.sleep(1_000)
      late()
      await s.until(() => count(s) === 4)
    },
    { healMs: 10_000 },
  ),
  // Two config servers join one after the other, and neither has the other in its initial list of peers. The second
  // server never learns that any value was chosen, and the first server is down meanwhile. Afterwards, these two
  // servers are the only available majority.
  scripted(
    'new-servers-must-find-each-other',
    async (s) => {
      const { leader } = s
      const [old, stays] = followers(s) as [ConfigHost, ConfigHost]
      const isGone = ({ id }: ConfigHost): boolean => s.c.oracle.registers.newest!.formerConfigServers.includes(id)
      const first = replace(s, old)
      await s.until(() => isGone(old))
      await s.sleep(200)
      s.crash(old, first)
      const second = replace(s, leader)
      s.cut(second.id, [stays.id])
      s.lose((from, to, { kind }) => {
        const teaches = kind === 'chosen' || (kind === 'confirm' && second.view?.accepted('main') !== undefined)
        return from === leader.id && to === second.id && teaches
      })
      await s.until(() => isGone(leader))
      s.crash(leader, stays)
      first.start()
      const elected = await s.until(() => s.c.leader !== undefined, 6_000)
      check(elected, 'I10', () => 'two of three config servers run, and elect nobody')
    },
    { healMs: 14_000 },
  ),
]
