// A model test of operator mistakes, on real processes. A seed chooses the steps; their timing is not reproducible.
// Whatever the operator does:
// - once all hosts can reach each other, one cluster serves;
// - each acknowledged write is in that cluster, or in an export that a message has asked for;
// - no schedule deletes the last backup of a cluster;
// - a rehearsal, a new cluster or a clone on the spare host harms nothing.
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { firstNewSeed, isSoak, until } from '../../kit/index.mjs'
import { Network } from '../support/network.ts'
import { Operator, STEP_KINDS, type StepKind } from '../support/operator.ts'
import {
  backedUp,
  backedUpIn,
  DEPLOYMENT_SIZE,
  newDeployment,
  removeDeployment,
  startDeployment,
  write,
} from '../support/deployment.ts'

const network = Network.create(DEPLOYMENT_SIZE)
afterAll(() => network?.remove())

/** A soak run takes every kind of step twice, in an order that its seed chooses. */
const SOAK_STEPS = Array.from<undefined>({ length: Number(process.env['COPPICE_MISTAKES'] ?? 2 * STEP_KINDS.length) })
const SOAK_SEEDS = Number(process.env['COPPICE_MISTAKE_SEEDS'] ?? 40)
/** The brief run leaves three generations of clusters, each with writes that the next one lacks. */
const BRIEF_STEPS: StepKind[] = [
  'clock step',
  'new cluster with the old environment',
  'cut off and recover',
  'CA rotation',
  'rehearsal',
  'restore',
]
const BRIEF_SEED = 3
const RUNS: [seed: number, steps: readonly (StepKind | undefined)[]][] = isSoak
  ? Array.from({ length: SOAK_SEEDS }, (_, i) => [firstNewSeed() + i, SOAK_STEPS])
  : [[BRIEF_SEED, BRIEF_STEPS]]

test.skipIf(network === undefined).each(RUNS)(
  'no sequence of mistakes loses an acknowledged write or leaves two clusters (seed %i)',
  { timeout: 300_000 + 120_000 * RUNS[0]![1].length },
  async (seed, steps) => {
    const deployment = newDeployment(network!)
    const operator = new Operator(deployment, seed)
    onTestFinished(async ({ task }) => {
      const hasFailed = task.result?.state === 'fail'
      const outputs = [...deployment.hosts].map(
        ([slot, { err }]) => `host ${slot}:\n${err.replace(/^\{.*"level":"info".*\n/gm, '').slice(-2_000)}`,
      )
      if (hasFailed || isSoak)
        process.stderr.write(`seed ${seed}:\n${[...operator.log, ...(hasFailed ? outputs : [])].join('\n')}\n`)
      await removeDeployment(deployment)
    }, 120_000)
    await startDeployment(deployment, '20s')
    await operator.begin()
    await until('a first write', () => write(deployment))
    await until("a backup that has the application's token", () => backedUpIn(deployment, 'r3').length > 0, 120_000)
    for (const kind of steps) {
      const before = backedUp(deployment)
      await operator.step(kind)
      expect(backedUp(deployment)).toEqual(expect.arrayContaining(before))
    }
    await operator.settleAndCheck()
  },
)
