// Smoke tests on other runtimes: the package coppice-client on Node, Bun and Deno.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { buildSync } from 'esbuild'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { ForeignProject, HUNG_INSTALL_MS } from '../support/foreign-project.ts'
import { toolOf } from '../support/runtimes.ts'
import { INSTALL_MS, packed } from '../support/tarball.ts'

const project = new ForeignProject()
const installed = join(project.dir, 'node_modules')

const CLIENT = `import { connect } from 'coppice'
const db = await connect(undefined, { timeout: '60s' })
const watch = db.kv.watch('large', { exact: true })
await watch.ready
const large = 'ü'.repeat(1_500_000)
await db.withLock('smoke', (lock) => lock.kv.put('large', large))
for await (const event of watch) if (event.type === 'put') break
console.log((await db.kv.get('large')) === large)
await db.close()`
const WORKS = { code: 0, out: 'true\n' }

/** The command line of each runtime. */
const RUNTIMES: Readonly<Record<string, () => Promise<readonly string[]>>> = {
  node: async () => [process.execPath],
  bun: async () => [await toolOf('bun'), '--no-install'],
  deno: async () => [await toolOf('deno'), 'run', '--allow-net', '--allow-env', '--allow-read', '--allow-sys'],
}

async function runClient(runtime: string, url: string, token: string) {
  const [command, ...args] = await RUNTIMES[runtime]!()
  const quiet = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
  return project.run([...args, 'client.mjs'], {
    command: command!,
    env: { COPPICE_URL: url, COPPICE_TOKEN: token, ...quiet },
  })
}

async function init(host: Host): Promise<{ url: string; token: string }> {
  return JSON.parse(await host.start(['init', '--listen', await freeAddress(), '-o', 'json']))
}

beforeAll(async () => {
  const script = join((await packed()).clone, 'scripts/pack-client.mjs')
  const built = await project.run([script, project.dir], { ms: INSTALL_MS })
  expect(built.code, built.err).toBe(0)
  project.write('package.json', '{}')
  await project.npm(
    ['install', '--prefer-offline', `coppice@file:${/^.*\.tgz/.exec(built.out)![0]}`],
    INSTALL_MS,
    HUNG_INSTALL_MS,
  )
  project.write('client.mjs', CLIENT)
}, INSTALL_MS)
afterAll(() => project.remove())

test('the client package has no native code, no install scripts and no server', async () => {
  const { packages } = JSON.parse(readFileSync(join(project.dir, 'package-lock.json'), 'utf8'))
  const names = Object.keys(packages).map((path) => path.replace('node_modules/', ''))
  expect(names).toEqual(['', 'coppice', 'ws', 'ws-for-bun', 'zod'])
  expect(JSON.stringify(packages)).not.toMatch(/hasInstallScript|@aws-sdk/)
  const files = readdirSync(installed, { recursive: true, encoding: 'utf8' })
  expect(files.filter((file) => /\.node$|packages.(cli|configsvc|sim)\b/.test(file))).toEqual([])

  project.write('typed.mts', `${CLIENT}\nexport * as machine from 'coppice/machine'\nexport * from 'coppice/mergeable'`)
  await project.compile('typed.json', { module: 'nodenext', noEmit: true }, ['typed.mts'])

  const entryPoints = [join(project.dir, 'client.mjs')]
  const bundle = buildSync({ entryPoints, bundle: true, minify: true, platform: 'node', format: 'esm', write: false })
  const { contents } = bundle.outputFiles[0]!
  const kib = (bytes: number) => Math.ceil(bytes / 1024)
  const sizeOf = (some: string[]) =>
    kib(
      some
        .map((file) => statSync(join(installed, file)))
        .reduce((sum, file) => sum + (file.isFile() ? file.size : 0), 0),
    )
  const [all, own] = [sizeOf(files), sizeOf(files.filter((file) => file.startsWith('coppice')))]
  const bundled = `${kib(contents.length)} KiB (${kib(gzipSync(contents).length)} KiB gzipped)`
  console.log(`coppice-client: installed ${all} KiB, of which ${own} KiB are its own; bundled ${bundled}`)
})

describe('while the CA is replaced', () => {
  const host = new Host()
  let [oldUrl, newUrl, token] = ['', '', '']
  beforeAll(async () => void ({ url: oldUrl, token } = await init(host)))
  afterAll(() => host.remove())
  const options = { timeout: INSTALL_MS }

  test('a client on Node works over TLS, and prints nothing else', options, async () => {
    expect(await runClient('node', oldUrl, token)).toMatchObject({ ...WORKS, err: '' })
  })

  test.for(['bun', 'deno'])('a client on %s works over TLS', options, async (runtime) => {
    expect(await runClient(runtime, oldUrl, token)).toMatchObject(WORKS)
  })

  const runtimes = Object.keys(RUNTIMES)
  test.for(runtimes)('a client on %s accepts the old and the new URL', options, async (runtime) => {
    newUrl ||= (await host.coppice(['certs', 'rotate-ca'])).out.trim()
    expect(newUrl).toMatch(/^coppice:/)
    // Bun hides the new CA's own certificate until the old one is dropped, so its new URL must name both CAs.
    const withBoth = `${oldUrl},${newUrl.slice(newUrl.indexOf('sha256:'))}`
    for (const url of [oldUrl, runtime === 'bun' ? withBoth : newUrl])
      expect(await runClient(runtime, url, token), url).toMatchObject(WORKS)
  })
})
