// Scenarios about preferred members and the standbys that an operator has asked for (PROTOCOL P9, 2.9).
import { check, type Plan, type ReplicaHost } from '@coppice/sim/internal/kit'
import { Db } from '@coppice/vkv/core'
import { purgeHistory } from '@coppice/vkv/internal'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'
import { readStale } from '../kit/stale-readers.ts'

const SHORT_LOG: Partial<Plan> = { snapshotEveryBytes: 2_000, minLogBytesKept: 500 }

const hasCaughtUp = (s: Script, { view }: ReplicaHost): boolean =>
  view?.meta.standby !== undefined && view.commitIndex === s.c.primary?.view?.commitIndex
const hasMembers = (s: Script, hosts: readonly ReplicaHost[]): boolean =>
  s.running(2) && s.members.length === hosts.length && hosts.every((host) => s.members.includes(host))

/** Makes the third member a standby, and returns the three hosts. */
async function demoteThird(s: Script): Promise<[ReplicaHost, ReplicaHost, ReplicaHost]> {
  const [first, second, third] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
  s.c.requestReconfiguration([first, second], [third])
  await s.until(() => hasMembers(s, [first, second]) && hasCaughtUp(s, third))
  return [first, second, third]
}

async function nonVotingStandby(s: Script): Promise<ReplicaHost> {
  const standby = s.c.replicas.at(-1)!
  await s.until(() => hasCaughtUp(s, standby))
  return standby
}

export const STANDBY_SCENARIOS: readonly Scenario[] = [
  scripted(
    'standby-steps-in-and-back',
    async (s) => {
      const [first, second, standby] = await demoteThird(s)
      const client = s.client('writer')
      // The members compact their logs meanwhile, so only a replica that has followed needs no snapshot.
      await client.puts('k', 100)
      await s.until(() => hasCaughtUp(s, standby))
      second.crash()
      const crashedAt = s.c.kernel.now
      await client.puts('k', 1)
      await s.until(() => s.running(2))
      const { how } = s.c.oracle.registers.newest!.history.at(-1)!.catchUp.at(-1)!
      check(hasMembers(s, [first, standby]) && how !== 'full', 'F2', () => 'the standby did not step in with its state')
      check(s.c.kernel.now - crashedAt < 2_000, 'F2', () => 'the standby stepped in late')
      second.start()
      await s.until(() => hasMembers(s, [first, second]) && hasCaughtUp(s, standby))
      // A planned restart is no failure, and needs no failover.
      second.leave(2_000)
      await s.until(() => !s.members.includes(second))
      check(s.c.oracle.registers.newest!.history.at(-1)!.cause === 'leave', 'F2', () => 'a restart caused a failover')
    },
    { ...SHORT_LOG, spares: 1, healMs: 12_000 },
  ),
  scripted(
    'lost-member-leaves-its-place-to-the-next-voter',
    async (s) => {
      const [first, lost, standby] = await demoteThird(s)
      const [spare, client] = [s.c.replicas.find((host) => ![first, lost, standby].includes(host))!, s.client('writer')]
      const register = () => s.c.oracle.registers.newest!
      lost.crash()
      await client.puts('k', 3)
      while (register().servers.some(({ id }) => id === lost.id)) {
        s.c.requestUnregistration([lost.id], () => undefined)
        await s.sleep(1_000)
      }
      // This address puts the new config server on the spare's host.
      const { id, address } = s.c.newConfigServer(`${spare.id}:6990`)
      s.c.requestConfigServers({ add: { id, address }, remove: s.c.configs.find((host) => host !== s.leader)!.id })
      await client.puts('k', 3)
      await s.until(() => hasMembers(s, [first, spare]) && hasCaughtUp(s, standby), 10_000)
      check(!register().members.includes(standby.id), 'P10', () => 'the standby is a member for good')
    },
    { spares: 1, healMs: 25_000 },
  ),
  scripted(
    'standby-and-member-change-roles',
    async (s) => {
      const [standby, client] = [await nonVotingStandby(s), s.client('writer')]
      const member = s.c.random.shuffle(s.members)[0]!
      const setRole = async (host: ReplicaHost, mayVote: boolean): Promise<void> => {
        const isSet = (): boolean =>
          s.c.oracle.registers.newest![mayVote ? 'promoted' : 'demoted']?.includes(host.id) === true
        while (!isSet()) {
          s.c.requestRole(host, mayVote)
          await s.until(isSet, 2_000)
        }
      }
      await setRole(standby, true)
      // The members compact their logs meanwhile, so only a replica that has followed needs no snapshot.
      await client.puts('k', 100)
      await s.sleep(1_000)
      await setRole(member, false)
      const { leader } = s
      leader.crash()
      await client.puts('k', 3)
      await s.until(() => s.running(3) && !s.members.includes(member), 10_000)
      const { members, history } = s.c.oracle.registers.newest!
      check(!members.includes(member.id), 'F8', () => 'the demoted replica is still a member')
      const isCopied = history.some(({ catchUp }) => catchUp.some(({ id, how }) => id === standby.id && how === 'full'))
      check(!isCopied, 'F8', () => 'the promoted replica copied the state again')
      leader.start()
      s.c.oracle.standbys.barred.add(member.id)
      standby.crash()
      await client.puts('k', 3)
      await s.sleep(3_000)
      standby.start()
      await s.until(() => s.running(3) && hasCaughtUp(s, member))
    },
    { ...SHORT_LOG, spares: 0, nonVoting: 1, healMs: 30_000 },
  ),
  scripted(
    'standby-waits-for-disk-space',
    async (s) => {
      const standby = await nonVotingStandby(s)
      const { freeDiskBytes } = standby
      standby.freeDiskBytes = 0
      await s.sleep(5_000)
      const index = standby.view!.commitIndex
      await s.client('writer').puts('k', 10)
      await s.sleep(2_000)
      check(standby.view!.commitIndex === index, 'F1', () => 'the standby copied the log to a full disk')
      standby.freeDiskBytes = freeDiskBytes
      await s.until(() => hasCaughtUp(s, standby))
    },
    { nonVoting: 1, healMs: 12_000 },
  ),
  scripted(
    'members-fail-beside-a-standby-without-a-vote',
    async (s) => {
      await nonVotingStandby(s)
      const [, second, third] = s.members
      third!.crash()
      await s.until(() => s.running(2))
      await s.sleep(1_000)
      second!.crash()
      await s.sleep(5_000)
    },
    { nonVoting: 1, healMs: 12_000 },
  ),
  scripted(
    'standby-crashes-before-its-disk-has-written',
    async (s) => {
      const standby = await nonVotingStandby(s)
      readStale(s.c, standby)
      standby.disk.hanging = true
      await s.client('writer').puts('r0', 3)
      await s.sleep(500)
      standby.crash()
      standby.start()
    },
    { nonVoting: 1 },
  ),
  scripted(
    'standby-is-cut-off-for-longer-than-the-log-lasts',
    async (s) => {
      const standby = await nonVotingStandby(s)
      const reads = readStale(s.c, standby)
      s.cut(standby.id, s.c.names)
      standby.crash()
      standby.start()
      await s.client('writer').puts('r0', 200)
      const before = reads.answered
      await s.sleep(300)
      check(reads.answered > before, 'F4', () => 'a standby that is cut off serves no stale reads')
      // The link fails again in the middle of the snapshot.
      const stop = s.lose((_from, _to, message) => message.kind === 'snapshotChunk' && message.chunk > 0)
      s.join(standby.id, s.c.names)
      await s.sleep(1_000)
      const during = reads.answered
      await s.sleep(300)
      check(reads.answered > during, 'F4', () => 'a standby serves no stale reads while it copies a snapshot')
      stop()
      await s.until(() => hasCaughtUp(s, standby))
      await s.client('later').puts('r0', 200)
      await s.until(() => hasCaughtUp(s, standby) && standby.view!.base > standby.view!.nextIndex - 150)
    },
    { ...SHORT_LOG, nonVoting: 1, healMs: 15_000 },
  ),
  scripted(
    'history-is-purged-beside-a-standby',
    async (s) => {
      const standby = await nonVotingStandby(s)
      const db = new Db(s.client('operator').clerk, { text: s.c.text })
      const purge = async (): Promise<void> => {
        const { version } = await db.kv.put('purge/key', 'secret')
        await purgeHistory(db)
        const hasCut = (): boolean => s.members.every(({ view }) => view!.base > version)
        check(await s.until(hasCut, 5_000), 'F1', () => 'a member keeps the log before a purge for a standby')
      }
      let copies = 0
      s.onMessage((from, _to, { kind }) => void (from === standby.id && kind === 'fetchSnapshot' && copies++))
      const writing = s.client('writer').puts('k', 100)
      for (let i = 0; i < 3; i++) await purge()
      await writing
      await s.until(() => hasCaughtUp(s, standby))
      check(copies === 0, 'F1', () => 'a purge made a current standby copy the state again')
      standby.crash()
      await purge()
      standby.start()
    },
    { nonVoting: 1, valueFiles: true, sliceWork: 10_000, healMs: 15_000 },
  ),
  // The standby still reaches the old primary, which does not know that the group has continued without it.
  scripted(
    'standby-is-cut-off-together-with-the-primary',
    async (s) => {
      const island = [s.members[0]!.id, (await nonVotingStandby(s)).id]
      const others = s.c.names.filter((name) => !island.includes(name))
      for (const id of island) s.cut(id, others)
      await s.until(() => s.c.oracle.registers.epoch > 1)
      await s.client('writer').puts('k', 3)
      await s.sleep(12_000)
    },
    { nonVoting: 1, healMs: 22_000 },
  ),
]
