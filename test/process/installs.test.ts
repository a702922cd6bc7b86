// The ways to install Coppice. Each test starts from an empty directory and the last commit.
// INSTALLS=all tries every combination of source, package manager and Node; the default is one of them.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, type TestContext, vi } from 'vitest'
import { adapterDirs, manifestOf } from '../../scripts/package/entries.mjs'
import { Dev } from './support/dev.js'
import { ForeignProject, REPOSITORY } from './support/foreign-project.js'
import { examplesOf, relocated } from './support/readme.js'
import { nodeOf, toolOf } from './support/runtimes.js'

const MINUTES = 60_000
const SLOW = { timeout: 30 * MINUTES }
const GIT_URL = `git+file://${REPOSITORY}`
const TSC = join(REPOSITORY, 'node_modules/typescript/bin/tsc')
/** A source archive is not a git repository. */
const isRepository = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: REPOSITORY }).status === 0

/** A concurrent test passes the `onTestFinished` of its context. */
function emptyProject(whenFinished: TestContext['onTestFinished'] = onTestFinished): ForeignProject {
  const project = new ForeignProject()
  whenFinished(() => project.remove(), SLOW.timeout)
  return project
}

describe.skipIf(!isRepository)('the last commit', () => {
  const clone = new ForeignProject()
  /** npx links the clone into npm's cache. This directory is a cache that shares only the downloads with the real one. */
  const home = new ForeignProject()
  beforeAll(async () => {
    const { out } = await home.run(['config', 'get', 'cache'], { command: 'npm' })
    mkdirSync(join(out.trim(), '_cacache'), { recursive: true })
    symlinkSync(join(out.trim(), '_cacache'), join(home.dir, '_cacache'), 'junction')
  })
  afterAll(() => [clone, home].forEach((each) => each.remove()), SLOW.timeout)
  const npx = (...args: string[]) =>
    clone.run(['coppice', ...args], { command: 'npx', env: { npm_config_cache: home.dir }, ms: SLOW.timeout })
  /** No server reads `.inputs`, whose modification time records the last check of the build. */
  const modifiedIn = (dir: string) =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' })
      .filter((file) => file !== '.inputs')
      .map((file) => [file, statSync(join(dir, file)).mtimeMs])
  let tarball = ''

  test.concurrent('npx_beforeAnythingIsInstalled_waitsForAnotherBuild_thenSetsUp', SLOW, async () => {
    expect(await clone.run(['clone', '--quiet', REPOSITORY, '.'], { command: 'git' })).toMatchObject({ code: 0 })
    // This process stands for an `npm start` that is still installing, and is then interrupted.
    clone.write('.build-lock', String(process.pid))
    const command = ['-c', 'npx coppice --version 2> npx.log']
    const running = clone.run(command, { command: 'sh', env: { npm_config_cache: home.dir }, ms: SLOW.timeout })
    const log = () => readFileSync(join(clone.dir, 'npx.log'), 'utf8')
    await vi.waitFor(() => expect(log()).toContain('waiting for another command'), 5 * MINUTES)
    expect(existsSync(join(clone.dir, 'node_modules'))).toBe(false)
    rmSync(join(clone.dir, '.build-lock'))
    const works = { code: 0, out: `${manifestOf(REPOSITORY).version}\n` }
    expect(await running, log()).toMatchObject(works)
    expect(await npx('--version')).toEqual({ ...works, err: '' })
  })

  // This test is independent of the previous one. Each keeps about one core busy, so they run side by side.
  test.concurrent('gitInstall_withIgnoreScripts_saysWhatToRun', SLOW, async (context) => {
    const project = emptyProject(context.onTestFinished)
    await project.npm(['init', '-y'])
    await project.npm(['install', '--prefer-offline', '--ignore-scripts', GIT_URL], SLOW.timeout)
    project.write('imported.mjs', `import { connect } from 'coppice'`)
    project.write('required.cjs', `require('coppice/embedded')`)
    // Some versions of npm run `prepare` of a git dependency in spite of the flag.
    const isBuilt = existsSync(join(project.dir, 'node_modules/coppice/dist'))
    const failure = (text: string) => (isBuilt ? { code: 0 } : { code: 1, err: expect.stringContaining(text) })
    for (const file of ['imported.mjs', 'required.cjs'])
      expect(await project.run([file])).toMatchObject(failure('ignore-scripts-skipped-the-build--run-npx-coppice'))
    expect(await project.run(['coppice', '--version'], { command: 'npx' })).toMatchObject(failure('npm pack'))
  })

  test('laterCommands_leaveTheFilesOfARunningClusterAlone', SLOW, async () => {
    const makeCommand = ['-e', `import('./scripts/one-package.mjs').then((module) => module.makeCommand())`]
    expect(await clone.run(makeCommand, { ms: SLOW.timeout })).toMatchObject({ code: 0 })
    const before = modifiedIn(join(clone.dir, 'dist', 'packages'))
    expect(await npx('--version')).toMatchObject({ code: 0 })
    await clone.npm(['pack', '--pack-destination', home.dir], SLOW.timeout)
    expect(modifiedIn(join(clone.dir, 'dist', 'packages'))).toEqual(before)
    tarball = join(home.dir, `coppice-${manifestOf(REPOSITORY).version}.tgz`)
  })

  describe('and its tarball', () => {
    const dev = new Dev()
    beforeAll(() => dev.start(), 5 * MINUTES)
    afterAll(() => dev.remove())
    const examples = adapterDirs().flatMap((dir: string) => examplesOf(join(dir, 'README.md'), basename(dir)))
    const imported = examples.flatMap(({ code }) => [...code.matchAll(/^import [^']*'((?:@[^/]+\/)?[^/']+)/gm)])
    const tested = manifestOf(join(REPOSITORY, 'adapters')).devDependencies
    /** The libraries that the programs import, and the peers of those. */
    const names = [...imported.map(([, name]) => name!), 'rxjs', '@langchain/core', '@langchain/langgraph-checkpoint']
    const libraries = [...new Set(names)].filter((name) => name !== 'coppice')

    const all = [20, 24].flatMap((major) =>
      ['npm', 'pnpm'].flatMap((manager) => ['git', 'tarball'].map((source) => [source, manager, major] as const)),
    )
    const chosen = process.env['INSTALLS'] === 'all' ? all : [['tarball', 'pnpm', 24] as const]

    test.for(chosen)('adapterPrograms_from_%s_by_%s_onNode%i', SLOW, async ([source, manager, major], { skip }) => {
      const node = nodeOf(major)
      if (node === undefined) return skip('needs micromamba')
      const project = emptyProject()
      const inNode = { env: { PATH: `${dirname(node)}${delimiter}${process.env['PATH']}` }, ms: SLOW.timeout }
      project.write(
        'package.json',
        source === 'git' ? '{}' : JSON.stringify({ pnpm: { onlyBuiltDependencies: ['coppice'] } }),
      )
      if (source === 'git') {
        // pnpm builds a package from git only if its URL and commit are listed here.
        const commit = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: REPOSITORY, encoding: 'utf8' }).stdout.trim()
        project.write('pnpm-workspace.yaml', `onlyBuiltDependencies:\n  - "coppice@${GIT_URL}#${commit}"\n`)
      }
      const version = (name: string) => tested[name === 'keyv' && major > 20 ? 'keyv-6' : name].replace('npm:keyv@', '')
      const specs = [source === 'git' ? GIT_URL : tarball, ...libraries.map((name) => `${name}@${version(name)}`)]
      const args = ['add', '--prefer-offline', ...specs]
      const added = await (manager === 'npm'
        ? project.run(args, { command: 'npm', ...inNode })
        : project.run([toolOf('pnpm'), ...args], { command: node, ...inNode }))
      expect(added.code, added.out + added.err).toBe(0)

      const addresses = dev.clusterJson.configServers.map(({ address }) => address)
      for (const [i, { code }] of examples.entries()) project.write(`p${i}.mts`, await relocated(code, addresses))
      // The adapters' own suite checks the types of these programs.
      const options = { module: 'nodenext', target: 'es2022', noCheck: true, experimentalDecorators: true }
      project.write('tsconfig.json', JSON.stringify({ compilerOptions: options, include: ['*.mts'] }))
      expect(await project.run([TSC])).toMatchObject({ code: 0, out: '' })
      for (const [i, { where, prints }] of examples.entries()) {
        const printed = { code: 0, out: prints.map((line) => `${line}\n`).join(''), err: '' }
        expect(await project.run([`p${i}.mjs`], { command: node }), where).toEqual(printed)
      }
    })
  })
})
