// The package `coppice`, installed into an empty project as the README describes. It is used there in TypeScript, as
// ECMAScript modules, as CommonJS and in bundles, and runs every program of the manual.
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { build } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { compileService, startService } from '../support/example-service.ts'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { todaysExamples, wrongExamples } from '../support/readme.ts'
import { commandsOf, follow, INSTALL_MS } from '../support/tarball.ts'

const project = new ForeignProject()
const dev = Host.dev(join(project.dir, 'coppice-data'), join(project.dir, 'node_modules/coppice/bin/coppice.js'))
/** Without a directory of installed packages, here or above. */
const elsewhere = mkdtempSync(join(tmpdir(), 'coppice-bundle-'))

const EMBEDDED = `
const cluster = await startEmbedded()
const db = await cluster.connect()
await db.kv.put('greeting', 'hello')
console.log(await db.kv.get('greeting'))
await cluster.close()`
const CLIENT = `import { connect } from 'coppice'
connect(process.env.COPPICE_URL).then(async (db) => {
  await db.kv.put('greeting', 'hello')
  console.log(await db.kv.get('greeting'))
  await db.close()
})`
const MACHINE = `import { command, defineMachine, query } from 'coppice/machine'
export const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: (): { n: number } => ({ n: 0 }),
  commands: { add: command((state: { n: number }) => void state.n++) },
  queries: { total: query((state: { n: number }) => state.n) },
})`
const SAYS_HELLO = { code: 0, out: 'hello\n', err: '' }

beforeAll(async () => {
  project.write('package.json', '{}')
  await follow(project, commandsOf('README.md', 'npm install'))
  project.write('counter.mts', MACHINE)
  await dev.start(['--machines', project.dir])
}, INSTALL_MS)
afterAll(async () => {
  await dev.remove()
  project.remove()
  rmSync(elsewhere, { recursive: true, force: true })
})

const addresses = (): string[] => dev.clusterJson.configServers.map(({ address }) => address)

test('a program runs an embedded cluster, in TypeScript and in CommonJS', async () => {
  const typed = `import { startEmbedded } from 'coppice/embedded'\n${EMBEDDED}`
  project.write('program.mts', typed)
  project.write('program.ts', typed)
  project.write(
    'program.cts',
    `import { connect, CoppiceError, type Kv } from 'coppice'
    import { openWorkspace, type Copy } from 'coppice/mergeable'
    export const kv: Promise<Kv<string, string>> = connect('').then((db) => db.kv)
    export const codeOf = (error: unknown): string => (error instanceof CoppiceError ? error.code : 'none')
    export const viewOf = (copy: Copy<number>): number => copy.view
    export { openWorkspace }`,
  )
  for (const module of ['node16', 'nodenext'])
    await project.compile(`${module}.json`, { module, rootDir: '.', outDir: module }, ['program.mts', 'program.cts'])
  const bundler = { module: 'esnext', moduleResolution: 'bundler', noEmit: true }
  await project.compile('bundler.json', bundler, ['program.ts'])
  expect(await project.run(['node16/program.mjs'])).toEqual(SAYS_HELLO)

  project.write(
    'program.cjs',
    `const { startEmbedded } = require('coppice/embedded')\nvoid (async () => {${EMBEDDED}\n})()`,
  )
  expect(await project.run(['program.cjs'])).toEqual(SAYS_HELLO)
})

test('a bundled client runs without installed packages', async () => {
  project.write('client.mjs', CLIENT)
  const esbuild = join(project.dir, 'node_modules/esbuild/bin/esbuild')
  const vite = join(REPOSITORY, 'node_modules/vite/bin/vite.js')
  project.write(
    'vite.config.mjs',
    `export default { build: { ssr: 'client.mjs', outDir: 'vite', target: 'node26' }, ssr: { noExternal: true } }`,
  )
  const common = ['client.mjs', '--bundle', '--platform=node', '--log-level=warning']
  const done = { code: 0, err: '' }
  const toModule = [...common, '--format=esm', '--outfile=esbuild/module.mjs']
  expect(await project.run(toModule, { command: esbuild })).toMatchObject(done)
  const toCommonJs = [...common, '--format=cjs', '--outfile=esbuild/common.cjs']
  expect(await project.run(toCommonJs, { command: esbuild })).toMatchObject(done)
  expect(await project.run([vite, 'build', '--logLevel', 'warn'])).toMatchObject(done)
  const env = { COPPICE_URL: `coppice://${addresses().join(',')}` }
  for (const file of ['esbuild/module.mjs', 'esbuild/common.cjs', 'vite/client.mjs']) {
    const bundle = join(elsewhere, basename(file))
    copyFileSync(join(project.dir, file), bundle)
    expect(await runNode([bundle], { env }), file).toEqual(SAYS_HELLO)
  }
})

test('the minified bundle for browsers stores and reads a key', async () => {
  // The bundle's MessageChannel would keep Node running.
  const stdin = { contents: `${CLIENT}.then(() => process.exit())`, resolveDir: project.dir }
  const { outputFiles, metafile } = await build({ stdin, bundle: true, minify: true, write: false, metafile: true })
  expect(Object.keys(metafile.inputs).join()).toContain('vkv/dist/browser.js')
  project.write('page.cjs', `globalThis.WebSocket = require('ws');\n${outputFiles[0]!.text}`)
  expect(await project.run(['page.cjs'], { env: { COPPICE_URL: dev.url } })).toEqual(SAYS_HELLO)
})

test('the installed command hosts a user-defined machine and serves the dashboard', async () => {
  const command = join(project.dir, 'node_modules/coppice/bin/coppice.js')
  const config = ['--config', addresses().join(',')]
  const created = await project.run([command, ...config, 'group', 'create', 'counter', '--machine', 'counter.mts'])
  expect(created, created.err).toMatchObject({ code: 0 })
  project.write(
    'count.mjs',
    `import { connect } from 'coppice'
    import { counter } from './counter.mjs'
    const db = await connect('coppice://${addresses().join(',')}', { group: 'counter' })
    const calls = db.machine(counter)
    await calls.add()
    console.log(await calls.total())
    await db.close()`,
  )
  await project.compile('counter.json', { module: 'nodenext' }, ['counter.mts'])
  expect(await project.run(['count.mjs'])).toEqual({ code: 0, out: '1\n', err: '' })
  for (const file of ['', 'page/main.js', 'page/keys/key-list.js', 'page/uplot.js']) {
    const { status } = await fetch(`http://${addresses()[0]}/${file}`)
    expect({ file, status }).toEqual({ file, status: 200 })
  }
})

test('the installed command starts its other programs', async () => {
  const command = [join(project.dir, 'node_modules/coppice/bin/coppice.js'), '--config', addresses().join(',')]
  for (const args of [
    ['bench', 'put', '--seconds', '1', '--warmup', '0', '--keys', '10'],
    ['lock', 'job', '--', process.execPath, '-e', '0'],
    ['sim', '--runs', '2', '--workers', '2'],
  ]) {
    const ran = await project.run([...command, ...args])
    expect(ran.code, `${args[0]}: ${ran.err}`).toBe(0)
  }
})

test('the programs of the manual compile and print what their comments say', { timeout: INSTALL_MS }, async () => {
  const examples = todaysExamples()
  const pages = new Set(examples.map(({ where }) => where.split(':')[0]!))
  expect(pages).toContain('README.md')
  const withoutProgram = readdirSync(join(REPOSITORY, 'packages')).filter((name) => {
    const readme = readFileSync(join(REPOSITORY, 'packages', name, 'README.md'), 'utf8')
    return ![...pages].some((page) => readme.includes(`](../../${page}`))
  })
  expect(withoutProgram, 'packages whose README links to no page with a program').toEqual([])
  for (const [i, { language, code }] of examples.entries())
    if (language === 'ts') project.write(`examples/${i}.mts`, code)
  await project.compile('examples.json', { module: 'nodenext', noEmit: true }, ['examples/*.mts'])
  const wrong = await wrongExamples(project.dir, examples, addresses())
  expect(wrong, wrong.join('\n')).toEqual([])
})

test('the example service compiles strictly and runs through a failover', { timeout: INSTALL_MS }, async () => {
  await compileService(project)
  const [a, b] = await Promise.all([startService(project, dev.url), startService(project, dev.url)])
  const peers = [a.address, b.address].sort()
  await expect.poll(a.report).toMatchObject({ greeting: 'hello', peers })

  const { number } = await a.report()
  const { members } = JSON.parse((await dev.coppice(['status', '-o', 'json'])).out) as { members: string[] }
  const reports = [a, b, a, b, a, b].map((each) => each.report())
  await Promise.race(reports)
  process.kill(dev.servers.find(({ id }) => id === members[0])!.pid, 'SIGKILL')
  expect((await Promise.all(reports)).map((each) => each.number - number).sort()).toEqual([1, 2, 3, 4, 5, 6])
  await dev.succeed('kv', 'put', 'settings/reports', '{"greeting":"hi"}', '--timeout', '1m')
  await expect.poll(b.report).toMatchObject({ greeting: 'hi', peers })

  expect(await b.terminate()).toBe(0)
  await expect.poll(a.report).toMatchObject({ peers: [a.address] })
  const counter = (name: string) => dev.succeed('kv', 'get', `reports/${name}`)
  await expect.poll(() => counter('delivered'), { timeout: 60_000 }).toBe(await counter('made'))
  for (const span of ['mirror', 'register', 'semaphore', 'increment']) expect(b.output()).toContain(`name: '${span}'`)
})
