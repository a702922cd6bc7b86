// Runs the programs in examples/ of the previous release on today's package, unchanged unless upgrade-steps.ts lists them.
// The pages of the two browser examples are served, but not opened.
import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { transformSync } from 'esbuild'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { endOf, runNode, withoutSettings } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { unpackReleased } from '../../released/archive.mjs'
import { upgraded } from '../../released/upgrade-steps.ts'
import { EXAMPLE_OUTPUT, expectExampleOutput, settingsOf } from '../support/example-output.ts'
import { REPOSITORY } from '../support/foreign-project.ts'
import { PREVIOUS } from '../support/released-packages.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

const SMALLEST_CLUSTER = ['--config-servers', '1', '--replicas', '1', '--spares', '0']
/** For each example of several files, the others. They are modules and pages, not programs. */
const LOADED_BY: Readonly<Record<string, readonly string[]>> = {
  'editor/serve.mjs': ['editor/page.html', 'editor/page.js', 'editor/binding.js', 'editor/cursors.js'],
  'machine/app.mjs': ['machine/seats.mjs'],
  'machine/seats.test.mjs': ['machine/seats.mjs'],
  'shopping-list/serve.mjs': ['shopping-list/page.html', 'shopping-list/list.js'],
  'shopping-list/terminal.mjs': ['shopping-list/list.js'],
}

const project = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-examples-')))
const examples = join(project, 'examples')
unpackReleased('examples', examples, PREVIOUS)
const files = readdirSync(examples, { recursive: true, encoding: 'utf8' })
  .filter((name) => statSync(join(examples, name)).isFile())
  .sort()
for (const name of files)
  writeFileSync(join(examples, name), upgraded(`examples/${name}`, readFileSync(join(examples, name), 'utf8')))
let shared: Host | undefined

function newCluster(): Host {
  return Host.dev(
    join(mkdtempSync(join(project, 'cluster-')), 'data'),
    join(project, 'node_modules/coppice/bin/coppice.js'),
  )
}

async function sharedCluster(): Promise<Host> {
  if (shared === undefined) await (shared = newCluster()).start(SMALLEST_CLUSTER)
  return shared
}

async function ownCluster(args: readonly string[]): Promise<Host> {
  const dev = newCluster()
  onTestFinished(() => dev.remove(), 60_000)
  await dev.start(args)
  return dev
}

/** Starts a program that runs until it is stopped, or until the test ends. */
function start(args: readonly string[], env: Readonly<Record<string, string>>) {
  const child = spawn(process.execPath, args, { env: { ...withoutSettings(), NO_COLOR: '1', ...env } })
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data))
  const prints = (pattern: RegExp) => until('output', () => (expect(output).toMatch(pattern), pattern.exec(output)!))
  return { child, prints, ended: endOf(child) }
}

/** Starts the web server of an example, and returns a function that downloads a path. */
async function serve(file: string): Promise<(path: string) => Promise<string>> {
  const dev = await sharedCluster()
  const [, origin] = await start([file], { ...settingsOf(dev), PORT: '0' }).prints(/^open (http:\/\/[\d.:]+)\//)
  const download = async (path: string) => {
    const response = await fetch(origin + path)
    expect(response.status, path).toBe(200)
    return response.text()
  }
  expect(JSON.parse(await download('/cluster'))).toEqual({ cluster: dev.url })
  expect(await download('/')).toBe(readFileSync(join(dirname(file), 'page.html'), 'utf8'))
  return download
}

/** How to run the examples that need more than a start and a comparison with EXAMPLE_OUTPUT. */
const DRIVERS: Readonly<Record<string, (file: string) => Promise<void>>> = {
  async 'bank.mjs'(file) {
    const out = 'money moved: true; every audit found 1000: true\n'
    expect(await runNode([file], { env: settingsOf(await sharedCluster()) })).toEqual({ code: 0, out, err: '' })
  },

  async 'exactly-once-counter.mjs'(file) {
    await expectExampleOutput(file, await ownCluster(['--config-servers', '1']))
  },

  async 'machine/app.mjs'(file) {
    const dev = await ownCluster([...SMALLEST_CLUSTER, '--machine', join(dirname(file), 'seats.mjs')])
    for (const outcome of ['a seat is held for ada', 'no seat for ada']) {
      const out = `${outcome}, free: 2\n`
      expect(await runNode([file, 'ada'], { env: { COPPICE_URL: dev.url } })).toEqual({ code: 0, out, err: '' })
    }
  },

  async 'machine/seats.test.mjs'(file) {
    const { code, out, err } = await runNode(['--test-reporter=tap', file])
    expect({ code, err }, out).toEqual({ code: 0, err: '' })
    expect(out).toContain('# pass 2\n')
  },

  async 'service/service.ts'(file) {
    const dev = await sharedCluster()
    const compiled = file.replace(/ts$/, 'mjs')
    writeFileSync(compiled, transformSync(readFileSync(file), { loader: 'ts', target: 'node26' }).code)
    const service = start([compiled], { COPPICE_URL: dev.url })
    const [, address] = await service.prints(/listening on (\S+)\n/)
    const report = async () => (await fetch(`http://${address}`)).json()
    expect(await report()).toMatchObject({ number: 1, greeting: 'hello' })
    await dev.succeed('kv', 'put', 'settings/reports', '{"greeting":"hi"}')
    await expect.poll(report).toMatchObject({ greeting: 'hi', peers: [address] })
    service.child.kill('SIGTERM')
    expect(await service.ended).toEqual({ code: 0, out: expect.stringContaining("name: 'semaphore'"), err: '' })
  },

  async 'shopping-list/terminal.mjs'(file) {
    const env = { ...settingsOf(await sharedCluster()), SHOPPING_LIST_DIR: mkdtempSync(join(project, 'lists-')) }
    const [ada, ben] = [start([file, 'ada'], env), start([file, 'ben'], env)]
    ada.child.stdin.write('milk\n')
    await ben.prints(/^milk \(all sent\)$/m)
    ben.child.stdin.write('bread\n-milk\n')
    await ada.prints(/^bread \(all sent\)$/m)
    for (const { child, ended } of [ada, ben]) {
      child.stdin.end()
      expect(await ended).toMatchObject({ code: 0, err: '' })
    }
  },

  async 'shopping-list/serve.mjs'(file) {
    const download = await serve(file)
    const [, importMap] = /<script type="importmap">(.*?)<\/script>/s.exec(await download('/'))!
    const { imports } = JSON.parse(importMap!) as { imports: Record<string, string> }
    // A key that is a path names a module for Node, which the page replaces. If that has moved, the page loads it.
    const paths = Object.entries(imports)
      .flat()
      .filter((name) => name.startsWith('/'))
    for (const path of ['/list.js', ...paths]) await download(path)
  },

  async 'editor/serve.mjs'(file) {
    // The server bundles the page's script, which fails if the package lacks an export that it imports.
    expect(await (await serve(file))('/page.js')).toContain('sharedText')
  },
}

/** The content of a file, without the comments and white space of JavaScript. */
function codeOf(file: string): string {
  const content = readFileSync(file, 'utf8')
  return /\.m?js$/.test(file) ? transformSync(content, { minifyWhitespace: true }).code : content
}

const noPrograms = ['README.md', ...Object.values(LOADED_BY).flat()]
/** test/system/examples/examples.process.test.ts runs these. */
const todays = Object.keys(EXAMPLE_OUTPUT).map((name) => codeOf(join(REPOSITORY, 'examples', name)))
const programs = files.filter((name) => !noPrograms.includes(name) && !todays.includes(codeOf(join(examples, name))))

beforeAll(() => unpackTodaysPackage(project), INSTALL_MS)
afterAll(async () => {
  await shared?.remove()
  rmSync(project, { recursive: true, force: true })
})

test.each(programs)("the example %s of the previous release runs on today's package", async (name) => {
  const file = join(examples, name)
  if (name in DRIVERS) return DRIVERS[name]!(file)
  expect(Object.keys(EXAMPLE_OUTPUT), 'an example needs an expected output or a driver').toContain(name)
  await expectExampleOutput(file, await sharedCluster())
})
