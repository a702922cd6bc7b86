// Seeds that have found a fault, and the scenarios that were made from such seeds or stand for a feature.
import { MUTANT_SCENARIOS, randomSickness, SCENARIOS } from '@coppice/sim'
import { test } from 'vitest'
import { runCleanScenario, runCleanSeed } from './clean-run.js'

test.each([90, 2_736, 630_129_372])('seed %i holds every invariant', async (seed) => {
  await runCleanSeed(seed)
})

test.each(['half-entered-attempt-and-a-lost-disk', 'ordered-cut-outlives-its-leader'])(
  'the scenario %s holds every invariant',
  async (name) => {
    await runCleanScenario(
      SCENARIOS.find((each) => each.name === name)!,
      1,
    )
  },
)

test('a group whose spares are too old for its state machine survives the rollback of a member', async () => {
  await runCleanSeed(1499, { copies: true })
})

test('a member that was rolled back under an old config leader is rebuilt after the upgrade', async () => {
  await runCleanSeed(2243, { copies: true })
})

// These seeds combine thin, lossy or slow links with retransmissions, changes of members or a paused member.
test.each([157, 616, 746, 779, 1_316, 1_486, 1_759, 2_015, 2_210, 2_402, 2_553, 2_586, 2_952])(
  'with the sicknesses of seed %i, latency recovers and no healthy member is removed',
  async (seed) => {
    await runCleanScenario(randomSickness(seed), seed)
  },
)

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
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === 'all-members-have-thin-links-and-slow-disks')!,
    2,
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
