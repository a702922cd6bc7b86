// Directed scenarios about two kinds of time. The log's time (PROTOCOL 6) must also advance while there is no primary,
// as measured by the clocks that kept running. The log's time must never run ahead of real time. The true time that
// servers report (PROTOCOL 3) must never go backwards.
import { Db } from '@coppice/vkv/core'
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

const SECOND = 1_000
const HOUR = 3_600 * SECOND
/**
 * The part of an outage, in ms, that may be missing from the log's time, in addition to clock drift. The last recorded
 * time and the last heartbeat before the outage can be this old.
 */
const SLACK_MS = 300
/** Allows for rounding to whole milliseconds at both ends. */
const ROUNDING_MS = 2

const isLeading = (s: Script, after: number): boolean => (s.c.primary?.view?.meta.epoch ?? 0) > after

/**
 * Stops all members at once, calls `meanwhile`, and restarts the members after `ms`. Returns by how much the log's time
 * advanced (`counted`), and how much time really passed (`passed`).
 */
async function outage(s: Script, ms: number, meanwhile: (members: readonly ReplicaHost[]) => void) {
  const { members } = s
  const { epoch } = s.c.oracle.registers.newest!
  const before = { at: s.c.kernel.now, elapsedMs: members[0]!.view!.elapsedMs }
  s.crash(...members)
  meanwhile(members)
  await s.sleep(ms)
  for (const member of members) member.start()
  await s.until(() => isLeading(s, epoch))
  return { counted: s.c.primary!.view!.elapsedMs - before.elapsedMs, passed: s.c.kernel.now - before.at }
}

/** From now on, the wall clocks of these hosts are wrong by `ms`. */
function setWalls(hosts: readonly ReplicaHost[], ms: number): void {
  for (const { clock } of hosts) clock.setWall(ms - clock.wallOffsetMs)
}

export const TIME_SCENARIOS: readonly Scenario[] = [
  // The primary dies. The new primary continues the log's time from the last message that it received from the old one,
  // so a key with a ttl expires on time.
  scripted('time-goes-on-without-a-primary', async (s) => {
    const db = new Db(s.client('writer').clerk, { text: s.c.text })
    s.w.endings.watch()
    await s.w.endings.put(db, 't/1', 1_200, 5_000)
    await s.sleep(200)
    s.crash(s.members[0]!)
    await s.until(() => s.running(2))
    await s.until(() => s.w.endings.expired === 1)
  }),
  // The next epoch does not start, so no primary can expire a key. The remaining members answer reads under their
  // leases, but must hide the expired key.
  scripted('what-is-over-is-not-read-without-a-primary', async (s) => {
    const writer = s.client('writer')
    await writer.puts('x', 1)
    await new Db(writer.clerk, { text: s.c.text }).kv.put('over', 'v', { ttl: 300 })
    const [primary, backup] = s.members
    s.loseKinds('seal')
    s.crash(primary!)
    await s.sleep(600)
    const reader = s.reader(backup!)
    const lasting = await reader.read('x', 50)
    check(typeof lasting === 'string', 'time', () => `${backup!.id} answers no reads without a primary`)
    const over = await reader.read('over', 50)
    check(over === undefined, 'time', () => `${backup!.id} shows a key that is over`)
  }),
  // All members die, and the clock of one host claims that an hour has passed. The log must use the time on which two
  // of the three hosts agree.
  scripted('time-goes-on-in-an-outage-of-all', async (s) => {
    await s.client('writer').puts('x', 3)
    await s.sleep(1_200)
    const { counted, passed } = await outage(s, 2_000, ([, backup]) => backup!.clock.skipMachine(HOUR))
    const { drift } = s.c.plan.params
    check(counted <= passed * (1 + drift), 'time', () => `an outage of ${passed} ms counts ${counted} ms`)
    const least = (passed * (1 - drift)) / (1 + drift) - SLACK_MS
    check(counted >= least, 'time', () => `an outage of ${passed} ms counts only ${counted} ms`)
  }),
  // The log's time stands still during an outage that no clock can measure. A server that was partitioned throughout
  // knows only the log's time from before the outage. That server then becomes the primary.
  scripted('who-was-away-knows-nothing-of-time', async (s) => {
    const writer = s.client('writer')
    await writer.puts('x', 1)
    const away = s.members[2]!
    s.cut(
      away.id,
      [...s.c.configs, ...s.c.replicas].map(({ id }) => id),
    )
    await s.until(() => isLeading(s, 1))
    await s.sleep(200)
    await writer.puts('x', 1)
    const { counted, passed } = await outage(s, 1_000, (members) => {
      for (const member of members) member.forgetTime()
    })
    check(counted < passed / 2, 'time', () => `${counted} ms of ${passed} count, which nobody vouches for`)
    await writer.puts('x', 1)
    // Make sure that no primary sends the time to this server before it becomes the primary itself.
    s.lose((_from, to, message) => to === away.id && (message.kind === 'commit' || message.kind === 'append'))
    s.join(
      away.id,
      [...s.c.configs, ...s.c.replicas].map(({ id }) => id),
    )
    await s.until(() => s.members.includes(away) && s.running(3))
    const { epoch } = s.c.oracle.registers.newest!
    s.c.requestHandover(away)
    await s.until(() => isLeading(s, epoch) && s.c.primary === away)
  }),
  // There is no primary for a long time, and the clocks that measure it run as fast as the drift bound allows.
  scripted(
    'fast-clocks-measure-a-long-failover',
    async (s) => {
      const [primary, ...backups] = s.members
      for (const { clock } of backups) clock.setRate(1 + s.c.plan.params.drift)
      await s.client('writer').puts('x', 1)
      const before = { at: s.c.kernel.now, elapsedMs: primary!.view!.elapsedMs }
      const sealAgain = s.loseKinds('seal')
      s.crash(primary!)
      await s.sleep(2_000)
      sealAgain()
      await s.until(() => isLeading(s, 1))
      const ahead = s.c.primary!.view!.elapsedMs - before.elapsedMs - (s.c.kernel.now - before.at)
      check(ahead <= ROUNDING_MS, 'time', () => `the log's time has run ahead by ${ahead} ms`)
    },
    { healMs: 12_000 },
  ),
  // All members die after reporting the time, and their clocks are set back as far as the error bound allows.
  scripted(
    'clocks-are-set-back-in-an-outage-of-all',
    async (s) => {
      setWalls(s.members, 1_400)
      await s.sleep(300)
      await s.w.times.ask(s.client('before').clerk)
      await outage(s, 100, (members) => setWalls(members, -1_400))
      await s.w.times.ask(s.client('after').clerk)
    },
    { clockErrorMs: 1_500, healMs: 10_000 },
  ),
  // The reply to a request for the time waits at a paused client. The pause is too short for the client to repeat the
  // request.
  scripted(
    'answer-about-the-time-is-read-late',
    async (s) => {
      setWalls(s.members, -90)
      await s.sleep(300)
      const { host, clerk } = s.client('asker')
      await s.w.times.ask(clerk)
      const asked = s.w.times.ask(clerk)
      host.pause(100)
      await asked
    },
    { clockErrorMs: 100 },
  ),
  // All members die immediately after the first write of an epoch.
  scripted('outage-begins-with-an-epoch', async (s) => {
    const writer = s.client('writer')
    await writer.puts('x', 1)
    s.c.requestHandover(s.members[1]!)
    await s.until(() => isLeading(s, 1))
    await writer.puts('x', 1)
    const { counted, passed } = await outage(s, 2_000, () => undefined)
    check(counted > passed / 2, 'time', () => `an outage of ${passed} ms counts only ${counted} ms`)
  }),
  // Keys expire while there is no primary to remove them, and are read together with other keys.
  scripted('what-is-over-is-not-listed-without-a-primary', async (s) => {
    const db = new Db(s.client('writer').clerk, { text: s.c.text })
    await db.kv.put('over', 'v', { ttl: 300 })
    const sealAgain = s.loseKinds('seal')
    s.crash(s.members[0]!)
    await s.sleep(600)
    s.c.kernel.after(500, sealAgain)
    const [[value], count] = await Promise.all([db.kv.getMany(['over', 'x']), db.kv.count({ prefix: 'o' })])
    check(value === undefined && count === 0, 'time', () => 'a key that is over is shown among others')
  }),
  // No config server runs, so all leases expire. The group continues to serve.
  scripted(
    'time-is-told-without-a-lease',
    async (s) => {
      const { clerk } = s.client('asker')
      await s.w.times.ask(clerk)
      s.crash(...s.c.configs)
      await s.sleep(2_000)
      await s.w.times.ask(clerk)
    },
    { clockErrorMs: 100 },
  ),
]
