// The programs in the manual of the previous release print what their comments say: on today's package, and with that
// release's clients on today's servers. adapters/harness/programs.test.ts runs the programs that use an adapter.
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { unpackPackages } from '../../released/archive.mjs'
import { UPGRADE_STEPS } from '../../released/upgrade-steps.ts'
import { isSameProgram, todaysExamples, wrongExamples, type Example } from '../support/readme.ts'
import { releasedPrograms, upgradedPrograms, usesAdapter } from '../support/released-manual.ts'
import { PREVIOUS } from '../support/released-packages.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

const SLOW = { timeout: 600_000 }
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-programs-')))
const projects = { today: join(scratch, 'today'), previous: join(scratch, 'previous') }

beforeAll(async () => {
  await unpackTodaysPackage(projects.today)
  unpackPackages(projects.previous, PREVIOUS)
}, INSTALL_MS)
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** Runs programs on a new cluster of today's servers, because they expect an empty store. */
async function expectStatedOutput(programs: readonly Example[], project: string): Promise<void> {
  const dev = Host.dev(join(mkdtempSync(join(scratch, 'cluster-')), 'data'))
  onTestFinished(() => dev.remove(), 60_000)
  await dev.start(['--config-servers', '1', '--spares', '0'])
  const addresses = dev.clusterJson.configServers.map(({ address }) => address)
  const wrong = await wrongExamples(project, programs, addresses)
  expect(wrong, wrong.join('\n')).toEqual([])
}

test("the programs in the manual of the previous release run on today's package", SLOW, async () => {
  // test/system/packaging/one-package.process.test.ts runs these.
  const todays = todaysExamples()
  const programs = upgradedPrograms().filter((program) => !usesAdapter(program))
  expect(programs.length).toBeGreaterThan(10)
  await expectStatedOutput(
    programs.filter((program) => !todays.some((each) => isSameProgram(each, program))),
    projects.today,
  )
})

test("its client programs run unchanged with its packages on today's servers", SLOW, async () => {
  const programs = releasedPrograms().filter((each) => each.code.includes('127.0.0.1:7101') && !usesAdapter(each))
  expect(programs.length).toBeGreaterThan(10)
  await expectStatedOutput(programs, projects.previous)
})

test("beside the packages of the previous release, the name coppice imports that release's code", async () => {
  const program = "console.log(require('coppice/package.json').version)"
  expect(await runNode(['-e', program], { cwd: projects.previous })).toEqual({ code: 0, out: `${PREVIOUS}\n`, err: '' })
})

test('the changelog has the upgrade step of every program that is changed', () => {
  const newest = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8').split(/^## /m)[1]!
  expect(UPGRADE_STEPS.filter(({ step }) => !newest.replaceAll(/\s+/g, ' ').includes(step))).toEqual([])
})
