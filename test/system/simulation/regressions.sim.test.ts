// Seeds that have found a fault, and the scenarios that were made from such seeds or stand for a feature. Any change to the
// code can lead a seed elsewhere, so each checks that its situation still occurs. If it does not, find another seed for
// that situation, or direct it in a scenario.
import { expect, test } from 'vitest'
import { SCENARIOS } from '../../simulation/directed/index.ts'
import { randomSickness } from '../../simulation/directed/sickness.ts'
import type { Scenario } from '../../simulation/kit/scenario.ts'
import { runCleanScenario } from '../../simulation/clean-run.ts'
import { MUTANT_SCENARIOS } from '../../simulation/scenarios/index.ts'
import { OLD_ROLLBACK_SCENARIOS } from '../../simulation/scenarios/old-rollbacks.ts'
import { THIN_SPARE } from '../../simulation/scenarios/thin-spare.ts'

/** Runs a scenario, whose events must match these patterns in order. An event is a line: server, name, values of its fields. */
async function expectSituation({ plan, play }: Scenario, seed: number, patterns: readonly RegExp[]): Promise<void> {
  const events: string[] = []
  const recorded: Scenario['play'] = (cluster, ...rest) => {
    play(cluster, ...rest)
    const { onEvent } = cluster
    cluster.onEvent = (node, name, fields) => {
      events.push([node, name, ...Object.values(fields)].join(' '))
      onEvent?.(node, name, fields)
    }
  }
  await runCleanScenario({ plan, play: recorded }, seed)
  const missing = [...patterns]
  for (const event of events) if (missing[0]?.test(event) === true) missing.shift()
  expect(missing, `the situation no longer occurs in:\n${events.join('\n')}`).toEqual([])
}

test.each([
  ['half-entered-attempt-and-a-lost-disk', 1, [/attemptAbandoned/, /attemptBegun .*has entered epoch/]],
  [
    'ordered-cut-outlives-its-leader',
    2,
    [/transferBegun .*truncate/, /leaderElected/, /tooFewServers/, /attemptActivated/],
  ],
])('the scenario %s holds every invariant', async (name, seed, situation) => {
  await expectSituation(
    SCENARIOS.find((each) => each.name === name)!,
    seed,
    situation,
  )
})

test('a rolled-back member is rebuilt if the only spare is too old to replace it', async () => {
  await expectSituation(OLD_ROLLBACK_SCENARIOS[0]!, 1, [/versionSwitched/, /tooFewServers/, /transferDone/])
})

const THIN_PRIMARY = /sick primary .*bandwidth/
const THIN_BACKUP = /sick backup .*bandwidth/
const LOSSY_PRIMARY = /sick primary .*loss/
const LOSSY_BACKUP = /sick backup .*loss/
const HANDOVER = /attemptBegun .*fills its link/
const JOIN = /attemptBegun .* joins? /

test.each([
  [
    157,
    'the members change under a saturated primary, beside a lossy backup',
    [THIN_PRIMARY, LOSSY_BACKUP, JOIN, HANDOVER],
  ],
  [616, 'a primary on a thin link waits for a stalling backup', [THIN_PRIMARY, /sick backup .*stalls/, HANDOVER]],
  [746, 'a stalling primary has a backup on a thin link', [/sick primary .*stalls/, THIN_BACKUP]],
  [779, 'a backup waits for its machine while another is sick', [THIN_BACKUP, /machineBlocks backup/, /attemptBegun/]],
  [1_359, 'a backup joins a lossy primary', [LOSSY_PRIMARY, JOIN, /attemptBegun .*loses packets/]],
  [1_759, 'the primary and a backup both have thin links', [THIN_PRIMARY, THIN_BACKUP, HANDOVER]],
  [2_210, 'a saturated primary hands over on a slow link', [/sick primary delay.*bandwidth/, LOSSY_BACKUP, HANDOVER]],
  [
    2_402,
    'a member enters an epoch over a slow, thin and lossy link',
    [/r1 sick primary delay,loss,bandwidth/, /r1 entered/],
  ],
  [2_553, 'a backup holds up all writes for over a second', [/machineBlocks backup \d{4}/]],
  [2_586, 'a spare on a thin link copies the state', [/r7 sick spare .*bandwidth/, /r7 transferBegun/]],
])('with seed %i, latency recovers and no healthy member is removed when %s', async (seed, _, situation) => {
  await expectSituation(randomSickness(seed), seed, situation)
})

test('latency recovers when a primary loses packets after a backup has joined', async () => {
  const phases = [
    { role: 'backup', fault: 'disk' },
    { role: 'primary', fault: 'loss' },
  ] as const
  await expectSituation(randomSickness(1_486, phases), 1_486, [JOIN, LOSSY_PRIMARY])
})

test('latency recovers when a primary on a thin link pauses', async () => {
  const phases = [{ role: 'primary', fault: 'bandwidth', blocks: true }] as const
  await expectSituation(randomSickness(2_015, phases), 2_015, [THIN_PRIMARY, /machineBlocks primary/])
})

test.each([
  'primary-loses-packets-beside-a-backup-on-a-thin-link',
  'backup-that-reports-rarely-has-a-slow-link-and-short-calls',
])('load does not excuse a sick member in the scenario %s', async (name) => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find((each) => each.name === name)!,
    1,
  )
})

test('latency recovers when a member is replaced while a spare has a thin link', async () => {
  await expectSituation(THIN_SPARE, 1, [JOIN])
})

test.each([
  'primary-dies-while-it-serves-rare-calls',
  'primary-and-config-leader-exit-together',
  'spare-copies-over-a-shared-disk',
  'spare-copies-over-a-slow-shared-disk',
  'writes-wait-for-the-copy-of-a-spare',
])('writes pause only briefly in the scenario %s', async (name) => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find((each) => each.name === name)!,
    1,
  )
})

test('a member that its peers cannot dial does not stay or become the primary', async () => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'peers-cannot-dial-the-primary')!,
    1,
  )
})

test('slow writes of the past do not delay the election of a config leader', async () => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'config-leader-freezes-long-after-slow-writes')!,
    1,
  )
})

test('a saturated primary stays a member although its handover has ended the delays', async () => {
  await expectSituation(
    MUTANT_SCENARIOS.find(({ name }) => name === 'all-members-have-thin-links-and-slow-disks')!,
    2,
    [HANDOVER],
  )
})

test('a few writes a second leave the config servers at their idle pace', async () => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'lightly-loaded-cluster-shares-one-heartbeat')!,
    1,
  )
})

test('on full disks, writes are refused, deletes succeed, and the group recovers', async () => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'disks-of-all-run-full')!,
    1,
  )
})

test('a full group stores replies and leases only up to its reserves', async () => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'reserves-of-a-full-group-run-out')!,
    1,
  )
})

test.each([
  'holders-through-outages',
  'holders-wait-to-connect',
  'suspended-holders-wait-to-connect',
  'backup-is-killed-under-locks',
  'holders-return-late',
  'dead-holders-in-endless-trouble',
  'dead-holders-after-short-trouble',
])('trouble takes nothing from a live holder, and a dead one is freed: %s', async (scenario) => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === scenario)!,
    1,
  )
})
