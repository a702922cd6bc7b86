// The test runner stops where its tier says, and reports each fault once.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { root } from '../../../scripts/setup.mjs'
import { runNode } from '../../kit/command.mjs'
import { TestReport } from '../../runner/report.mjs'
import { runStages } from '../../runner/stages.mjs'
import { TIERS } from '../../runner/tiers.mjs'

const exitingWith = (code: number, name: string) => ({ name, checks: { [name]: ['-e', `process.exit(${code})`] } })

test.each([
  ['quick', ['b']],
  ['ci', ['b']],
  ['nightly', ['b', 'c']],
] as const)('of two failing stages, the %s tier runs %j', async (tier, failed) => {
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  onTestFinished(() => output.mockRestore())
  const report = new TestReport({ skipsFail: true })
  await runStages({ ...TIERS[tier], stages: [exitingWith(0, 'a'), exitingWith(1, 'b'), exitingWith(1, 'c')] }, report)
  expect(report.summary().match(/(?<=FAILED the check ")\w/g)).toEqual(failed)
})

test('an unknown shard is refused with the names of the known ones', async () => {
  expect(await runNode(['test/runner/main.mjs', 'nightly', 'browser'], { cwd: root })).toEqual({
    code: 2,
    out: '',
    err: expect.stringMatching(/no stage "browser".*browsers/),
  })
})

test('a failed process test ends its own file, and counts as one failure', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'coppice-runner-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'), 'junction')
  const setupFiles = [join(root, 'test/runner/hooks/stop-after-failure.ts')]
  const options = { setupFiles, globals: true, isolate: false, maxWorkers: 1, cache: false }
  writeFileSync(join(cwd, 'vitest.config.mjs'), `export default { test: ${JSON.stringify(options)} }`)
  for (const name of ['a', 'b'])
    writeFileSync(join(cwd, `${name}.test.mjs`), `test.each([1, 2, 3])('%i', (n) => expect(n).toBe(1))`)
  const { code, out } = await runNode(['node_modules/vitest/vitest.mjs', 'run', '--reporter=json'], { cwd })
  const report = new TestReport({ skipsFail: true })
  report.add('process', { files: JSON.parse(out).testResults, ok: code === 0 })
  expect(report.summary()).toMatch(/\n2 passed, 2 failed, 2 skipped\n$/)
})
