// Directed scenarios about an idle group that becomes quiescent, while another group proves the liveness of its servers
// (PROTOCOL 2).
import type { NodeId } from '@coppice/protocol'
import { check, FREE_BYTES } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'
import { repeat, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'
import { toggleAffinity } from './paxos.ts'

/**
 * The most messages that a quiescent cluster may send in two seconds. For comparison, a cluster that renews its leases
 * sends more than 300.
 */
const MAX_IDLE_MESSAGES = 76
/** The replies to a heartbeat are sent within this many ms. */
const BURST_MS = 20

/** Waits until all members have reported that they are quiescent. */
async function untilAllQuiescent(s: Script): Promise<void> {
  await s.until(() => s.members.every(({ view }) => view?.resting === true))
  await s.sleep(50)
}

export const QUIESCENCE_SCENARIOS: readonly Scenario[] = [
  // A quiescent group sends no reports, which must not be mistaken for a failure. Then the group's primary dies, which
  // must be detected.
  scripted(
    'group-rests-and-loses-its-primary',
    async (s) => {
      await untilAllQuiescent(s)
      await s.sleep(2 * s.c.plan.params.failMs)
      check(s.c.oracle.registers.epoch === 1, 'I10', () => 'a quiescent group was taken for dead')
      s.members[0]!.crash()
      check(
        await s.until(() => s.running(2), 2_500),
        'I10',
        () => 'the dead primary of a quiescent group is not replaced',
      )
    },
    { rests: true },
  ),
  // A quiescent group's primary stops, while its process keeps running and keeps reporting that it is alive. A writer
  // must not have to wait long for a failover.
  scripted(
    'primary-of-a-group-that-rests-ends-alone',
    async (s) => {
      await untilAllQuiescent(s)
      s.members[0]!.endAlone()
      const done = s.client('late').put('k')
      check(await s.until(() => s.running(2), 3_500), 'I10', () => 'nobody misses a primary whose process lives')
      await done
    },
    { rests: true },
  ),
  // The slow heartbeats of a quiescent cluster must cause neither a failover nor an election. A primary that stops
  // responding must be replaced as quickly as in a busy cluster.
  scripted(
    'first-group-quiesces-and-loses-its-primary',
    async (s) => {
      const { failMs } = s.c.plan.params
      await untilAllQuiescent(s)
      await s.sleep(failMs)
      const kinds: string[] = []
      const stop = s.onMessage((_from, _to, { kind }) => kinds.push(kind))
      await s.sleep(2 * failMs)
      stop()
      check(s.c.oracle.registers.epoch === 1, 'I10', () => 'a quiescent member was taken for dead')
      check(!kinds.includes('preVote'), 'I10', () => 'an idle config leader was taken for dead')
      check(kinds.length <= MAX_IDLE_MESSAGES, 'I10', () => `an idle cluster sent ${kinds.length} messages in 2 s`)
      s.cut(s.members[0]!.id, s.c.names)
      check(await s.until(() => s.running(2), failMs + 200), 'I10', () => 'a quiescent primary is not replaced in time')
    },
    { idles: true },
  ),
  // The idle leader's heartbeat is the only timer: it answers the reports, and the replicas reply to it. A
  // replica that gets no heartbeats must still report in time.
  scripted(
    'idle-cluster-shares-one-heartbeat',
    async (s) => {
      const { failMs } = s.c.plan.params
      await untilAllQuiescent(s)
      await s.sleep(3 * failMs)
      let roundAt = s.c.kernel.now
      const apart: string[] = []
      const stop = s.onMessage((_from, _to, { kind }) => {
        if (kind === 'confirm') roundAt = s.c.kernel.now
        else if (kind === 'answer' || (kind === 'report' && s.c.kernel.now > roundAt + BURST_MS)) apart.push(kind)
      })
      await s.sleep(2 * failMs)
      stop()
      check(apart.length === 0, 'I10', () => `an idle cluster sent ${apart.join(', ')} apart from its heartbeat`)

      const restore = s.loseKinds('heartbeat')
      await s.sleep(2 * failMs)
      restore()
      check(s.c.oracle.registers.epoch === 1, 'I10', () => 'a member that got no heartbeats was taken for dead')

      await s.sleep(failMs)
      s.crash(s.leader)
      await s.sleep(4 * failMs)
      check(s.c.oracle.registers.epoch === 1, 'I10', () => 'a new config leader took an idle member for dead')
      s.cut(s.members[1]!.id, s.c.names)
      check(await s.until(() => s.running(2), failMs + 200), 'I10', () => 'an idle backup is not removed in time')
    },
    { idles: true, healMs: 25_000 },
  ),
  // A few writes a second cost the config servers no more than an idle cluster does. Reads, steady writes and a stall
  // each bring back the frequent reports, and a silent member is removed in time.
  untilDone(
    'lightly-loaded-cluster-shares-one-heartbeat',
    async (s) => {
      const { failMs, renewMs } = s.c.plan.params
      const backup = s.members[1]!
      const expectReports = async (pace: 'rare' | 'frequent', when: string): Promise<void> => {
        let [reports, rounds] = [0, 0]
        const stop = s.onMessage((from, _to, { kind }) => {
          if (kind === 'report' && from === backup.id) reports++
          if (kind === 'confirm') rounds += 1 / 2
        })
        await s.sleep(2_000)
        stop()
        // The jitter makes an interval at most a fifth longer.
        const fewest = Math.floor(2_000 / (1.2 * renewMs))
        const isRight = pace === 'rare' ? Math.max(reports, rounds) <= 7 : reports >= fewest
        check(isRight, 'I10', () => `${when}, there were ${reports} reports and ${rounds} confirm rounds in 2 s`)
      }
      steady(s)
      // The simulated replicas quiesce very soon, which requests for the configuration prevent.
      const links = s.members.map(({ address }) => s.c.newClient(`poller-${address}`).dial(address))
      const { group } = s.c.oracle.registers.newest!
      const stopPolling = repeat(s, 30, () =>
        links.forEach((link) => link.send({ kind: 'getConfig', requestId: 0, group })),
      )
      const writer = new SteadyWriter(s, 300)
      await s.sleep(5_000)
      await expectReports('rare', 'with three writes a second')
      await s.reader(backup).read('k', 100)
      await expectReports('frequent', 'after a read')
      await s.sleep(2_000)
      backup.pause(400, false)
      await s.sleep(600)
      await expectReports('frequent', 'after a stall')
      await s.sleep(12_000)
      await expectReports('rare', 'long after a stall')
      check(s.c.oracle.registers.epoch === 1, 'I10', () => 'a lightly loaded member was taken for dead')
      const from = s.c.kernel.now
      s.cut(s.members[2]!.id, s.c.names)
      await s.sleep(2 * failMs)
      writer.checkLongest(from, failMs + 200)
      await new SteadyWriter(s, 10).checkHealthy()
      await s.sleep(12_000)
      await expectReports('frequent', 'during steady writes')
      stopPolling()
      for (const link of links) link.close()
    },
    { idles: true },
  ),
  // A resting replica sends no report, so nobody would learn that its disk has space again.
  scripted(
    'idle-group-outlasts-full-disks',
    async (s) => {
      const client = s.client('writer')
      for (const member of s.members) member.freeDiskBytes = 1_000_000
      while ((await client.put('x')) === 'ok') await s.sleep(100)
      await s.sleep(5_000)
      for (const member of s.members) member.freeDiskBytes = FREE_BYTES
      await s.sleep(2_000)
      await untilAllQuiescent(s)
      await client.puts('x', 1)
    },
    { rests: true, healMs: 25_000 },
  ),
  // A heartbeat carries no news, so it must not take the place of an answer that has some.
  scripted(
    'idle-cluster-gets-news',
    async (s) => {
      const { failMs } = s.c.plan.params
      const { registers } = s.c.oracle
      const members = [...s.members]
      const versions = new Map<NodeId, number | undefined>()
      const shortages = new Map<NodeId, string | undefined>()
      s.onMessage((_from, to, message) => {
        if (message.kind !== 'answer') return
        versions.set(to, message.configuration?.version)
        shortages.set(to, message.noSpace)
      })
      const expectAll = async (news: string, hasNews: (id: NodeId) => boolean): Promise<void> => {
        const isKnown = await s.until(() => members.every(({ id }) => hasNews(id)), failMs)
        check(isKnown, 'I10', () => `an idle member does not learn of ${news}`)
        await s.sleep(2 * failMs)
      }
      await untilAllQuiescent(s)
      await s.sleep(3 * failMs)
      const { version } = registers.newest!
      toggleAffinity(s, s.leader)
      await expectAll('a new configuration', (id) => (versions.get(id) ?? 0) > version)
      // A new epoch would bring the news along. Without a third server, none helps against a full member.
      s.cut(members.pop()!.id, s.c.names)
      await s.until(() => s.running(2))
      await s.sleep(4 * failMs)
      // An idle replica checks its disk only about once a second, and the news begins with that check.
      const measure = (freeDiskBytes: number): void => Object.assign(s.members[1]!, { freeDiskBytes }).reportHealth()
      measure(1_000_000)
      await expectAll('full disks', (id) => shortages.get(id) !== undefined)
      measure(FREE_BYTES)
      await expectAll('free space', (id) => shortages.get(id) === undefined)
      check(registers.epoch === 2, 'I10', () => 'a shortage of space has started an epoch')
    },
    { idles: true, healMs: 25_000 },
  ),
  // Open watches do not keep the members awake. A quiescent member still delivers the next change, and redirects its
  // watchers when it is cut off.
  scripted(
    'first-group-quiesces-while-it-is-watched',
    async (s) => {
      const watchers = Array.from({ length: 6 }, () => s.w.watches.watch('', false))
      const client = s.client('writer')
      const putAndSee = async (withinMs: number): Promise<void> => {
        const end = s.members[0]!.view!.nextIndex
        await client.put('k', withinMs)
        const isSeen = await s.until(() => watchers.every(({ next }) => next > end), withinMs)
        check(isSeen, 'I10', () => 'a quiescent member does not notify its watchers')
      }
      const isQuiescent = (): boolean => s.members.every(({ view }) => view?.resting === true)
      await s.until(() => watchers.every(({ next }) => next > 0))
      await putAndSee(1_000)
      check(await s.until(isQuiescent, 3_000), 'I10', () => 'an open watch keeps a member awake')
      await putAndSee(100)
      await s.until(isQuiescent)
      s.cut(s.members[2]!.id, s.c.names)
      await s.until(() => s.running(2))
      await putAndSee(8_000)
    },
    { idles: true, healMs: 20_000 },
  ),
  // A member that has had only heartbeats for a long time still saves the log's time, and accepts another watch.
  scripted(
    'idle-backup-accepts-a-second-watch',
    async (s) => {
      const link = s.c.newClient('watcher').dial(s.members[1]!.address)
      const kinds: string[] = []
      link.onMessage = ({ kind }) => kinds.push(kind)
      for (const watchId of [1, 2]) {
        await s.sleep(15_000)
        const agoMs = s.members[1]!.keptTime()?.agoMs ?? Infinity
        check(agoMs < 11_000, 'I10', () => `an idle backup last saved the log's time ${agoMs} ms ago`)
        link.send({ kind: 'watch', watchId, stream: 0, exact: false, topic: new Uint8Array(), from: 0, credit: 65_536 })
      }
      await s.sleep(100)
      check(kinds.length >= 2 && !kinds.includes('watchEnd'), 'I10', () => `the watcher got ${kinds.join(', ')}`)
      link.close()
    },
    { idles: true, healMs: 38_000 },
  ),
  // A request wakes a member, which then gets a lease again.
  scripted(
    'first-group-quiesces-and-is-read',
    async (s) => {
      const backup = s.members[1]!
      const hasLease = (): boolean => backup.view!.leaseValid(backup.clock.now())
      await untilAllQuiescent(s)
      // The register's last update would wake the member too.
      await s.sleep(s.c.plan.params.failMs)
      await s.until(() => !hasLease())
      await s.reader(backup).read('k', 100)
      check(await s.until(hasLease, 50), 'I10', () => 'a member that serves reads gets no lease')
    },
    { idles: true },
  ),
]
