// The oracle for deployments of user-defined machines (test/oracles/machine/deployments.ts).
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateMachine } from '@coppice/replica'
import { expect, onTestFinished, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { checkDeployments } from '../../oracles/machine/deployments.ts'

function runSeeds(mutate?: (machine: StateMachine) => void): string[] {
  const root = mkdtempSync(join(tmpdir(), 'coppice-deployments-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const seeds = Array.from({ length: rounds(20, 200) }, (_, i) => i + 1)
  return [...new Set(seeds.flatMap((seed) => checkDeployments(join(root, `${seed}`), seed, mutate)))]
}

test('in random deployments, only agreed steps run, old clients get defaults, and status names each difference', () => {
  expect(runSeeds()).toEqual(
    expect.arrayContaining([
      'have different code',
      'lacks upgrade steps',
      'a stored step',
      'upgradeWaits',
      'log/7 to log/8',
    ]),
  )
})

test.each([
  ['their modules', { digest: '' }],
  ['their stored steps', { storedSteps: undefined }],
])('the oracle finds members that do not compare %s', (_, hidden) => {
  const mutate = ({ supervision }: StateMachine): void => {
    const { code } = supervision!
    supervision!.code = () => ({ ...code!()!, ...hidden })
  }
  expect(() => runSeeds(mutate)).toThrow(/^seed \d+\n[^]*to deeply equal/)
})
