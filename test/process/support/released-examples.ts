// Runs the programs in examples/ of the releases, unchanged, on today's package. An example that is the same in
// several releases, apart from comments and white space, runs once, under the newest of them. The pages of the two
// browser examples are served, but not opened.
import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { transformSync } from 'esbuild'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { endOf, runNode, withoutSettings } from '../../kit/command.mjs'
import { Dev } from '../../kit/dev.mjs'
import { until } from '../../kit/index.mjs'
import { RELEASES, unpackReleased } from '../../released/archive.mjs'
import { EXAMPLE_OUTPUT, expectExampleOutput, settingsOf } from './example-output.js'
import { REPOSITORY } from './foreign-project.js'
import { INSTALL_MS } from './tarball.js'
import { unpackTodaysPackage } from './unpacked-package.js'

const SMALLEST_CLUSTER = ['--config-servers', '1', '--replicas', '1', '--spares', '0']
/** For each example of several files, the others. They are modules and pages, not programs. */
const LOADED_BY: Readonly<Record<string, readonly string[]>> = {
  'editor/serve.mjs': ['editor/page.html', 'editor/page.js', 'editor/binding.js', 'editor/cursors.js'],
  'machine/app.mjs': ['machine/seats.mjs'],
  'machine/seats.test.mjs': ['machine/seats.mjs'],
  'shopping-list/serve.mjs': ['shopping-list/page.html', 'shopping-list/list.js'],
  'shopping-list/terminal.mjs': ['shopping-list/list.js'],
}

/** Each release's examples/ is the directory VERSION in this project. */
const project = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-examples-')))
for (const release of RELEASES) unpackReleased('examples', join(project, release), release)
const clusters = new Map<string, Dev>()

function newCluster(): Dev {
  return new Dev(
    join(mkdtempSync(join(project, 'cluster-')), 'data'),
    join(project, 'node_modules/coppice/bin/coppice.js'),
  )
}

/** The examples of one release share a cluster. They would find the keys that those of another release have left. */
async function sharedCluster(release: string): Promise<Dev> {
  if (!clusters.has(release)) await clusters.set(release, newCluster()).get(release)!.start(SMALLEST_CLUSTER)
  return clusters.get(release)!
}

async function ownCluster(args: readonly string[]): Promise<Dev> {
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
async function serve(file: string, release: string): Promise<(path: string) => Promise<string>> {
  const dev = await sharedCluster(release)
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
const DRIVERS: Readonly<Record<string, (file: string, release: string) => Promise<void>>> = {
  async 'exactly-once-counter.mjs'(file, release) {
    const dev = await ownCluster(['--config-servers', '1'])
    if (release !== '0.2.0') return expectExampleOutput(file, dev)
    // Before 0.3.0, the example does not wait for a new primary, so its second or third kill may find none.
    const out = expect.stringMatching(/^400 increments, [123] primaries killed: the counter says 400$/m)
    expect(await runNode([file], { env: settingsOf(dev) })).toMatchObject({ code: 0, out })
  },

  async 'machine/app.mjs'(file, release) {
    const dev = await ownCluster([...SMALLEST_CLUSTER, '--machine', join(dirname(file), 'seats.mjs')])
    const separator = ['0.2.0', '0.3.0'].includes(release) ? '\n' : ', '
    for (const outcome of ['a seat is held for ada', 'no seat for ada']) {
      const out = `${outcome}${separator}free: 2\n`
      expect(await runNode([file, 'ada'], { env: { COPPICE_URL: dev.url } })).toEqual({ code: 0, out, err: '' })
    }
  },

  async 'machine/seats.test.mjs'(file) {
    const { code, out, err } = await runNode(['--test-reporter=tap', file])
    expect({ code, err }, out).toEqual({ code: 0, err: '' })
    expect(out).toContain('# pass 2\n')
  },

  async 'service/service.ts'(file, release) {
    const dev = await sharedCluster(release)
    const compiled = file.replace(/ts$/, 'mjs')
    writeFileSync(compiled, transformSync(readFileSync(file), { loader: 'ts', target: 'node20' }).code)
    const service = start([compiled], { COPPICE_URL: dev.url })
    const [, address] = await service.prints(/listening on (\S+)\n/)
    const report = async () => (await fetch(`http://${address}`)).json()
    expect(await report()).toMatchObject({ number: 1, greeting: 'hello' })
    await dev.succeed('kv', 'put', 'settings/reports', '{"greeting":"hi"}')
    await expect.poll(report).toMatchObject({ greeting: 'hi', peers: [address] })
    service.child.kill('SIGTERM')
    expect(await service.ended).toEqual({ code: 0, out: expect.stringContaining("name: 'semaphore'"), err: '' })
  },

  async 'shopping-list/terminal.mjs'(file, release) {
    const env = { ...settingsOf(await sharedCluster(release)), SHOPPING_LIST_DIR: mkdtempSync(join(project, 'lists-')) }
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

  async 'shopping-list/serve.mjs'(file, release) {
    const download = await serve(file, release)
    const [, importMap] = /<script type="importmap">(.*?)<\/script>/s.exec(await download('/'))!
    const { imports } = JSON.parse(importMap!) as { imports: Record<string, string> }
    // A key that is a path names a module for Node, which the page replaces. If that has moved, the page loads it.
    const paths = Object.entries(imports)
      .flat()
      .filter((name) => name.startsWith('/'))
    for (const path of ['/list.js', ...paths]) await download(path)
  },

  async 'editor/serve.mjs'(file, release) {
    // The server bundles the page's script, which fails if the package lacks an export that it imports.
    expect(await (await serve(file, release))('/page.js')).toContain('sharedText')
  },
}

/** The content of a file, without the comments and white space of JavaScript. */
function codeOf(file: string): string {
  const content = readFileSync(file, 'utf8')
  return /\.m?js$/.test(file) ? transformSync(content, { minifyWhitespace: true }).code : content
}

const noPrograms = ['README.md', ...Object.values(LOADED_BY).flat()]
const examples = RELEASES.flatMap((release) =>
  readdirSync(join(project, release), { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(project, release, name)).isFile() && !noPrograms.includes(name))
    .sort()
    .map((name) => {
      const files = [name, ...(LOADED_BY[name] ?? [])]
      return {
        release,
        name,
        content: files.map((file) => codeOf(join(project, release, file))).join('\0'),
      }
    }),
)
/** examples.test.ts runs these. */
const todays = Object.keys(EXAMPLE_OUTPUT).map((name) => codeOf(join(REPOSITORY, 'examples', name)))
const distinct = examples
  .filter((example) => examples.findLast(({ content }) => content === example.content) === example)
  .filter(({ content }) => !todays.includes(content))

/** Defines a test for each example of these releases. */
export function testExamplesOf(releases: readonly string[]): void {
  beforeAll(() => unpackTodaysPackage(project), INSTALL_MS)
  afterAll(async () => {
    await Promise.all([...clusters.values()].map((dev) => dev.remove()))
    rmSync(project, { recursive: true, force: true })
  })

  const chosen = distinct.filter(({ release }) => releases.includes(release))
  test.each(chosen.map(({ name, release }) => [name, release]))(
    "the example %s of %s runs on today's package",
    async (name, release) => {
      const file = join(project, release, name)
      if (name in DRIVERS) return DRIVERS[name]!(file, release)
      expect(Object.keys(EXAMPLE_OUTPUT), 'an example needs an expected output or a driver').toContain(name)
      await expectExampleOutput(file, await sharedCluster(release))
    },
  )
}
