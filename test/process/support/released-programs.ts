// The programs in the manual of each release print what their comments say: on today's package, and with clients and
// servers of different releases. adapters/harness/programs.test.ts runs the programs that use an adapter.
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { COMMAND } from '../../kit/command.mjs'
import { Dev } from '../../kit/dev.mjs'
import { unpackPackages } from '../../released/archive.mjs'
import { todaysExamples, wrongExamples, type Example } from './readme.js'
import { distinctPrograms, programsOf, usesAdapter } from './released-manual.js'
import { INSTALL_MS } from './tarball.js'
import { unpackTodaysPackage } from './unpacked-package.js'

const SLOW = { timeout: 600_000 }
/** The packages of a release are installed in the project VERSION of this directory. */
export const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-programs-')))

/** Runs programs on a new cluster, because they expect an empty store. `packages` and `servers` are releases, or `today`. */
async function expectStatedOutput(programs: readonly Example[], packages: string, servers: string): Promise<void> {
  const command = servers === 'today' ? COMMAND : join(scratch, servers, 'node_modules/@coppice/cli/bin/coppice.js')
  const dev = new Dev(join(mkdtempSync(join(scratch, 'cluster-')), 'data'), command)
  onTestFinished(() => dev.remove(), 60_000)
  await dev.start(['--config-servers', '1', '--spares', '0'])
  const addresses = dev.clusterJson.configServers.map(({ address }) => address)
  const wrong = await wrongExamples(join(scratch, packages), programs, addresses)
  expect(wrong, wrong.join('\n')).toEqual([])
}

/** one-package.test.ts runs these. */
const todays = new Set(todaysExamples().map(({ code }) => code))
const distinct = distinctPrograms().filter((program) => !usesAdapter(program) && !todays.has(program.code))

/** The release of the programs, of the packages that they import, and of the servers. The last two may be `today`. */
type Mix = [release: string, packages: string, servers: string]

/** Defines the tests of these releases' programs, and a test for each mix. */
export function testProgramsOf(releases: readonly string[], mixes: readonly Mix[]): void {
  const unpacked = [...new Set(mixes.map(([release]) => release))]
  beforeAll(async () => {
    await unpackTodaysPackage(join(scratch, 'today'))
    for (const release of unpacked) unpackPackages(join(scratch, release), release)
  }, INSTALL_MS)
  afterAll(() => rmSync(scratch, { recursive: true, force: true }))

  test.each(releases)("the programs in the manual of %s run on today's package", SLOW, async (release) => {
    expect(programsOf(release).length).toBeGreaterThan(10)
    const programs = distinct.filter(({ where }) => where.startsWith(`${release}/`))
    // All programs of a release may be in later manuals too, whose tests then run them.
    if (programs.length > 0) await expectStatedOutput(programs, 'today', 'today')
  })

  test.each(mixes)(
    'the client programs of %s run with the packages of %s on the servers of %s',
    SLOW,
    async (release, packages, servers) => {
      const programs = programsOf(release).filter(
        (program) => program.code.includes('127.0.0.1:7101') && !usesAdapter(program),
      )
      expect(programs.length).toBeGreaterThan(10)
      await expectStatedOutput(programs, packages, servers)
    },
  )
}
