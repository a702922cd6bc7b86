// The test runner stops where its tier says, reports each fault once, resumes the release gate, and joins its records.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { root } from '../../scripts/setup.mjs'
import { runNode } from '../kit/command.mjs'
import { changedFiles } from './git.mjs'
import { ReleaseRecord } from './release-record.mjs'
import { TestReport } from './report.mjs'
import { runStages } from './stages.mjs'
import { TIERS } from './tiers.mjs'

const exitingWith = (code: number, name: string) => ({ name, checks: { [name]: ['-e', `process.exit(${code})`] } })

function hideOutput(): void {
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  onTestFinished(() => output.mockRestore())
}

/** A repository with one commit on main. */
function newRepository() {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-runner-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const settings = ['user.name=test', 'user.email=test@localhost', 'commit.gpgsign=false'].flatMap((it) => ['-c', it])
  const git = (...args: string[]) => execFileSync('git', [...settings, ...args], { cwd: dir })
  const write = (file: string, text = file) => writeFileSync(join(dir, file), text)
  const commit = (file: string, text?: string) => {
    write(file, text)
    git('add', '-A')
    git('commit', '-qnm', file)
  }
  git('init', '-qb', 'main')
  commit('.gitignore', 'test-results/\n')
  return { dir, git, write, commit }
}

test.each([
  ['quick', ['b']],
  ['ci', ['b']],
  ['nightly', ['b', 'c']],
  ['release', ['b', 'c']],
] as const)('of two failing stages, the %s tier runs %j', async (tier, failed) => {
  hideOutput()
  const report = new TestReport({ skipsFail: true })
  await runStages({ ...TIERS[tier], stages: [exitingWith(0, 'a'), exitingWith(1, 'b'), exitingWith(1, 'c')] }, report)
  expect(report.summary().match(/(?<=FAILED the check ")\w/g)).toEqual(failed)
})

test('later stages do not wait for a background stage, but the run does, and its failure counts', async () => {
  hideOutput()
  const { dir, write } = newRepository()
  const waiting = `setInterval(() => fs.existsSync(${JSON.stringify(join(dir, 'b'))}) && process.exit(1), 10)`
  const stages = [{ name: 'a', background: true, checks: { a: ['-e', waiting] } }, exitingWith(0, 'b')]
  const report = new TestReport({ skipsFail: true })
  await runStages({ stages, stopsAtFailure: true }, report, ({ name }) => write(name))
  expect(report.summary()).toMatch(/^stages:\n +\d+ s {2}b: ok\n +\d+ s {2}a: FAILED\n[^]*0 passed, 1 failed\n$/)
})

test('the release gate resumes with the stages that have not passed on this commit', async () => {
  hideOutput()
  const { dir, commit } = newRepository()
  const stages = [exitingWith(0, 'a'), exitingWith(1, 'b'), exitingWith(0, 'c')]
  const missing = () => new ReleaseRecord(dir).missing(stages).map(({ name }) => name)
  const record = new ReleaseRecord(dir)
  const interrupted = { ...TIERS.release, stages: stages.slice(0, 2) }
  await runStages(interrupted, new TestReport({ skipsFail: true }), (result) => record.add(result))
  expect(missing()).toEqual(['b', 'c'])
  commit('fix')
  expect(missing()).toEqual(['a', 'b', 'c'])
})

test('the release gate joins the records of several machines, but counts no failure and no other commit', async () => {
  hideOutput()
  const { dir, git, commit } = newRepository()
  const verdict = () => new ReleaseRecord(dir).verdict([{ name: 'a' }, { name: 'b' }, { name: 'c' }])
  const runOn = async (machine: string, ...stages: ReturnType<typeof exitingWith>[]) => {
    const clone = join(newRepository().dir, machine)
    git('clone', '-q', '.', clone)
    const record = new ReleaseRecord(clone)
    await runStages({ ...TIERS.release, stages }, new TestReport({ skipsFail: true }), (result) => record.add(result))
    cpSync(join(clone, 'test-results'), join(dir, 'test-results', machine), { recursive: true })
  }
  await runOn('early', exitingWith(0, 'c'))
  commit('fix')
  await runOn('first', exitingWith(0, 'a'))
  await runOn('second', exitingWith(0, 'b'), exitingWith(1, 'c'))
  expect(verdict()).toEqual({ ok: false, text: expect.stringMatching(/has yet to pass c$/) })
  await runOn('third', exitingWith(0, 'c'))
  expect(verdict()).toEqual({ ok: true, text: expect.stringMatching(/has passed every stage$/) })
})

test.each([
  ['write', 'remove the changes to fix'],
  ['commit', 'another is now checked out'],
] as const)('after a %s during a stage, the release gate records nothing and stops', async (change, message) => {
  hideOutput()
  const repository = newRepository()
  const record = new ReleaseRecord(repository.dir)
  const stages = [exitingWith(0, 'a'), exitingWith(1, 'b')]
  const report = new TestReport({ skipsFail: true })
  repository[change]('fix')
  await runStages({ ...TIERS.release, stages }, report, (result) => record.add(result))
  expect(report.summary()).toContain(`${message}\n0 passed, 1 failed`)
  expect(record.missing(stages)).toEqual(stages)
})

test('a diff has the commits of the branch, both names of a moved file and new files, but not the news of main', () => {
  const { dir, git, write, commit } = newRepository()
  commit('old name')
  git('branch', 'work')
  commit('on main')
  git('checkout', '-q', 'work')
  commit('committed')
  git('mv', 'old name', 'new name')
  write('untracked')
  expect(changedFiles(dir, 'main').sort()).toEqual(['committed', 'new name', 'old name', 'untracked'])
})

test('an unknown shard is refused with the names of the known ones', async () => {
  expect(await runNode(['test/runner/main.mjs', 'nightly', 'backup'], { cwd: root })).toEqual({
    code: 2,
    out: '',
    err: expect.stringMatching(/no stage "backup".*backups/),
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
  const json = join(cwd, 'report.json')
  const { code } = await runNode(['node_modules/vitest/vitest.mjs', 'run', '--reporter=json', `--outputFile=${json}`], {
    cwd,
  })
  const report = new TestReport({ skipsFail: true })
  report.add('process', { files: JSON.parse(readFileSync(json, 'utf8')).testResults, ok: code === 0 })
  expect(report.summary()).toMatch(/\n2 passed, 2 failed, 2 skipped\n$/)
})
