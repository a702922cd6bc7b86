// The manual's other ways to install Coppice: on a server, from a git URL, without scripts, with pnpm, and in a clone.
// A soak run tries every combination of source, package manager and Node.
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { withLock } from '../../../scripts/package/build-lock.mjs'
import { adapterDirs, manifestOf } from '../../../scripts/package/entries.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, isSoak } from '../../kit/index.mjs'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { adapterPage, examplesOf, relocated } from '../support/readme.ts'
import { toolOf } from '../support/runtimes.ts'
import { commandsOf, follow, INSTALL_MS, packed, runScript, type Packed } from '../support/tarball.ts'

const SLOW = { timeout: INSTALL_MS }
const TSC = join(REPOSITORY, 'node_modules/typescript/bin/tsc')
const PACKAGES_PAGE = 'docs/install.md'
const VERSION_LINE = `${manifestOf(REPOSITORY).version}\n`

let shared: Packed
beforeAll(async () => void (shared = await packed()), INSTALL_MS)

function emptyProject(): ForeignProject {
  const project = new ForeignProject()
  onTestFinished(() => project.remove(), INSTALL_MS)
  return project
}

const pathWith = (...dirs: string[]) => ({ PATH: [...dirs, process.env['PATH']].join(delimiter) })
/** The commands of docs/install.md that contain `text`, for the repository under test. */
const documented = (text: string) => commandsOf(PACKAGES_PAGE, text).replaceAll('/PATH/TO/coppice', shared.clone)

test('the commands of the install page set up a host that stores a key', SLOW, async () => {
  // The test needs no root: the system's directories are below the project, and nobody changes the user.
  const project = emptyProject()
  const bin = join(project.dir, 'usr/local/bin')
  for (const [name, script] of Object.entries({ sudo: 'exec "$@"', useradd: 'true' })) {
    project.write(`usr/local/bin/${name}`, `#!/bin/sh\n${script}\n`)
    chmodSync(join(bin, name), 0o755)
  }
  const commands = ['npm pack', 'npm install'].map((text) => commandsOf('docs/operating/install.md', text)).join('')
  await follow(project, commands.replace(/ \/(opt|usr)\//g, ` ${project.dir}/$1/`), pathWith(bin))

  // The shell drops this process's Node and the clone's command, which Host puts first.
  const host = new Host({ prefix: ['sh', '-c', 'shift 2; exec "$0" "$@"', join(bin, 'coppice')] })
  onTestFinished(() => host.remove())
  expect(await host.start(['init', '--listen', await freeAddress()])).toMatch(/^coppice:\/\/.*#join-/)
  expect(await host.coppice(['kv', 'put', 'greeting', 'hello', '--timeout', '60s'])).toMatchObject({ code: 0 })
  expect(await host.coppice(['kv', 'get', 'greeting'])).toMatchObject({ code: 0, out: 'hello' })
})

test('an install from a git URL has the same files as the tarball', SLOW, async () => {
  const project = emptyProject()
  project.write('package.json', '{}')
  await runScript(project, documented('npm install git+'))
  await runScript(project, `tar -xzf '${shared.tarball}' && diff -r package node_modules/coppice`)
  expect(await project.run(['node_modules/.bin/coppice', '--version'])).toMatchObject({ code: 0, out: VERSION_LINE })
})

test('npm pack in a clone that has installed nothing makes the same package', SLOW, async () => {
  const project = emptyProject()
  await runScript(project, `git clone -q '${shared.clone}' fresh && npm pack "$PWD/fresh" && tar -xzf coppice-*.tgz`)
  await runScript(project, `mv package packed && tar -xzf '${shared.tarball}' && diff -r package packed`)
})

test('after a skipped build, imports fail and the command prints what to run', SLOW, async () => {
  const project = emptyProject()
  project.write('package.json', '{}')
  // npm installs all development dependencies of a git URL first, which takes long. The result is this tarball.
  await runScript(
    project,
    `git -C '${shared.clone}' archive --prefix=package/ -o "$PWD/unbuilt.tgz" HEAD bin package.json`,
  )
  await runScript(project, `npm install --ignore-scripts ${isSoak ? `git+file://${shared.clone}` : './unbuilt.tgz'}`)
  project.write('imported.mjs', `import { connect } from 'coppice'`)
  project.write('required.cjs', `require('coppice/embedded')`)
  // Some versions of npm run `prepare` of a git dependency in spite of the flag.
  const isBuilt = isSoak && existsSync(join(project.dir, 'node_modules/coppice/dist'))
  const failure = (text: string) => (isBuilt ? { code: 0 } : { code: 1, err: expect.stringContaining(text) })
  // The manual names this path as the symptom.
  const symptom = 'node_modules/coppice/dist/entries/'
  expect(readFileSync(join(REPOSITORY, PACKAGES_PAGE), 'utf8')).toContain(symptom)
  for (const file of ['imported.mjs', 'required.cjs']) expect(await project.run([file])).toMatchObject(failure(symptom))
  const advice = commandsOf(PACKAGES_PAGE, '--ignore-scripts=false').replace(/^(?=.)/gm, '  ')
  expect(await project.run(['coppice', '--version'], { command: 'npx' })).toMatchObject(failure(advice))
})

describe('in a clone', () => {
  const clone = new ForeignProject()
  /** npx links the clone into npm's cache. This directory is a cache that shares only the downloads with the real one. */
  const home = new ForeignProject()
  const inHome = { env: { npm_config_cache: home.dir }, ms: INSTALL_MS }
  beforeAll(async () => {
    const { out } = await home.run(['config', 'get', 'cache'], { command: 'npm' })
    mkdirSync(join(out.trim(), '_cacache'), { recursive: true })
    symlinkSync(join(out.trim(), '_cacache'), join(home.dir, '_cacache'), 'junction')
  })
  afterAll(() => [clone, home].forEach((each) => each.remove()), INSTALL_MS)
  /** No server reads `.inputs`, whose modification time records the last check of the build. */
  const modifiedIn = (dir: string) =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' })
      .filter((file) => file !== '.inputs')
      .map((file) => [file, statSync(join(dir, file)).mtimeMs])

  test('npx coppice waits for another build, and finishes it if it is interrupted', SLOW, async () => {
    await runScript(clone, `git clone -q '${shared.clone}' .`)
    // This process stands for an `npm start` that is still installing.
    clone.write('.build-lock', String(process.pid))
    const running = clone.run(['-c', 'npx coppice --version 2> npx.log'], { command: 'sh', ...inHome })
    const log = () => readFileSync(join(clone.dir, 'npx.log'), 'utf8')
    await vi.waitFor(() => expect(log()).toContain('waiting for another command'), INSTALL_MS)
    expect(existsSync(join(clone.dir, 'node_modules'))).toBe(false)
    // In a soak run it is interrupted at once. Otherwise it has installed, as the shared build did.
    const copy = `cp -al '${shared.clone}/node_modules' .`
    if (!isSoak) await withLock(join(shared.clone, '.build-lock'), () => runScript(clone, copy))
    rmSync(join(clone.dir, '.build-lock'))
    expect(await running, log()).toMatchObject({ code: 0, out: VERSION_LINE })
  })

  test('later commands leave the files of a running cluster alone', SLOW, async () => {
    await clone.npm(['run', 'build'], INSTALL_MS)
    const before = modifiedIn(join(clone.dir, 'dist', 'packages'))
    const again = await clone.run(['coppice', '--version'], { command: 'npx', ...inHome })
    expect(again).toEqual({ code: 0, out: VERSION_LINE, err: '' })
    await clone.npm(['pack', '--pack-destination', home.dir], INSTALL_MS)
    expect(modifiedIn(join(clone.dir, 'dist', 'packages'))).toEqual(before)
  })

  /** Packs the clone, and runs `meanwhile` in it between the build and npm's reading of the files. */
  function packWhile(meanwhile: string) {
    const manifest = manifestOf(shared.clone)
    const prepare = `${manifest.scripts.prepare} && ${meanwhile}`
    clone.write('package.json', JSON.stringify({ ...manifest, scripts: { ...manifest.scripts, prepare } }))
    return home.run(['pack', clone.dir], { command: 'npm', ms: INSTALL_MS })
  }

  test('a demo that starts during a pack leaves the entry points of the package alone', SLOW, async () => {
    expect(await packWhile('node scripts/setup.mjs')).toMatchObject({ code: 0 })
    const entry = await home.run(['-xzOf', basename(shared.tarball), 'package/dist/entries/embedded.js'], {
      command: 'tar',
    })
    expect(entry.out).toContain('"../chunks/')
  })

  test('a pack whose files have changed meanwhile fails, and leaves no tarball', SLOW, async () => {
    const ran = await packWhile(`echo "export * from '@coppice/embedded'" > dist/entries/embedded.js`)
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('pack again') })
    expect(existsSync(join(home.dir, basename(shared.tarball)))).toBe(false)
  })
})

describe("the adapters' programs", () => {
  const dev = Host.dev()
  beforeAll(() => dev.start(['--replicas', '1', '--spares', '0', '--config-servers', '1']))
  afterAll(() => dev.remove())
  const examples = adapterDirs().flatMap((dir: string) => examplesOf(adapterPage(dir), basename(dir)))
  const imported = examples.flatMap(({ code }) => [...code.matchAll(/^import [^']*'((?:@[^/]+\/)?[^/']+)/gm)])
  const tested = manifestOf(join(REPOSITORY, 'adapters')).devDependencies
  /** The libraries that the programs import, and the peers of those. */
  const names = [...imported.map(([, name]) => name!), 'rxjs', '@langchain/core', '@langchain/langgraph-checkpoint']
  const libraries = [...new Set(names)].filter((name) => name !== 'coppice')

  const all = ['npm', 'pnpm'].flatMap((manager) => ['git', 'tarball'].map((source) => [manager, source] as const))
  const chosen = isSoak ? all : [['pnpm', 'tarball'] as const]

  test.for(chosen)('run after %s installs from %s', SLOW, async ([manager, source]) => {
    const project = emptyProject()
    project.write('package.json', '{}')
    const version = (name: string) => tested[name === 'keyv' ? 'keyv-6' : name].replace('npm:keyv@', '')
    const specs = libraries.map((name) => `${name}@${version(name)}`).join(' ')
    const env = pathWith(dirname(await toolOf('pnpm')))
    if (manager === 'pnpm') {
      const [, denied] = /```yaml\n([^`]*)```/.exec(readFileSync(join(REPOSITORY, PACKAGES_PAGE), 'utf8'))!
      const commit = (await project.run(['-C', shared.clone, 'rev-parse', 'HEAD'], { command: 'git' })).out.trim()
      const allowed = source === 'git' ? `  "coppice@git+file://${shared.clone}#${commit}": true\n` : ''
      project.write('pnpm-workspace.yaml', denied! + allowed)
    }
    // Each block ends with the line that installs.
    const withLibraries = (commands: string) => `${commands.trimEnd()} ${specs}`
    if (source === 'git') await runScript(project, withLibraries(`${manager} add git+file://${shared.clone}`), env)
    else {
      const commands =
        manager === 'npm' ? commandsOf('README.md', 'npm install') : commandsOf(PACKAGES_PAGE, 'pnpm add')
      await follow(project, withLibraries(commands), env)
    }

    const addresses = dev.clusterJson.configServers.map(({ address }) => address)
    for (const [i, { code }] of examples.entries()) project.write(`p${i}.mts`, await relocated(code, addresses))
    // The adapters' own suite checks the types of these programs.
    const options = { module: 'nodenext', target: 'es2022', noCheck: true, experimentalDecorators: true }
    project.write('tsconfig.json', JSON.stringify({ compilerOptions: options, include: ['*.mts'] }))
    expect(await project.run([TSC])).toMatchObject({ code: 0, out: '' })
    for (const [i, { where, prints }] of examples.entries()) {
      const printed = { code: 0, out: prints.map((line) => `${line}\n`).join(''), err: '' }
      expect(await project.run([`p${i}.mjs`]), where).toEqual(printed)
    }
  })
})
