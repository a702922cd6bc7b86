// The separate packages `@coppice/NAME`, which earlier releases told users to install. They are packed, installed into an
// empty project, and used there in TypeScript, as ECMAScript modules and as CommonJS.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Dev } from '../../kit/dev.mjs'
import { ForeignProject, HUNG_INSTALL_MS, REPOSITORY as root } from '../../process/support/foreign-project.js'
import { INSTALL_MS, packed } from '../../process/support/tarball.js'

const project = new ForeignProject()
const installed = join(project.dir, 'node_modules/@coppice')
const dev = new Dev(join(project.dir, 'coppice-data'), join(installed, 'cli/bin/coppice.js'))

interface Manifest {
  readonly name: string
  readonly exports: Readonly<Record<string, unknown>>
}
let packages: Manifest[] = []
/** Where the packages were built. */
let clone = ''

beforeAll(async () => {
  ;({ clone } = await packed())
  const built = await project.run([join(clone, 'scripts/pack.mjs'), join(project.dir, 'tarballs')], { ms: INSTALL_MS })
  expect(built).toMatchObject({ code: 0 })
  project.write('package.json', '{}')
  const tarballs = readdirSync(join(project.dir, 'tarballs')).map((file) => `./tarballs/${file}`)
  // Without any script: lmdb comes with prebuilt binaries, nothing is compiled.
  await project.npm(['install', '--ignore-scripts', '--prefer-offline', ...tarballs], INSTALL_MS, HUNG_INSTALL_MS)
  packages = readdirSync(installed).map(
    (name) => JSON.parse(readFileSync(join(installed, name, 'package.json'), 'utf8')) as Manifest,
  )
  await dev.start(['--replicas', '1', '--spares', '0', '--config-servers', '1'])
}, INSTALL_MS)

afterAll(async () => {
  await dev.remove()
  project.remove()
})

test('the tarballs hold what users need and nothing else', () => {
  expect(packages.map(({ name }) => name).sort()).toEqual(
    readdirSync(join(root, 'packages'))
      .map((name) => `@coppice/${name}`)
      .sort(),
  )
  for (const name of readdirSync(installed)) {
    const entries = readdirSync(join(installed, name), { recursive: true, withFileTypes: true })
    const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))
    const own = files.map((file) => file.slice(join(installed, name).length + 1).replaceAll('\\', '/'))
    expect(own, name).toEqual(expect.arrayContaining(['package.json', 'README.md', 'LICENSE']))
    const wanted =
      /^(package\.json|README\.md|LICENSE|bin\/[a-z]+\.js(on)?|dist\/.*\.(js|d\.ts)|static\/[a-z]+\.(js|css|html|svg))$/
    const odd = own.filter((f) => !wanted.test(f))
    expect(odd, name).toEqual([])
    for (const file of files) expect(readFileSync(file, 'utf8').includes(clone), file).toBe(false)
  }
})

test('every entry point compiles without the types of Node', async () => {
  const entries = packages.flatMap(({ name, exports }) =>
    Object.keys(exports)
      .filter((path) => path !== './package.json')
      .map((path) => `${name}${path.slice(1)}`),
  )
  const all = entries.map((entry, i) => `export * as e${i} from '${entry}'`).join('\n')
  project.write('everything/all.mts', all)
  project.write('everything/all.ts', all)
  project.write('everything/required.cts', `import vkv = require('@coppice/vkv')\nexport const db = vkv.connect('')\n`)
  const nodenext = await project.compile('everything.json', { module: 'nodenext', noEmit: true }, ['everything'])
  // As compilers are set up by default.
  const bundler = { module: 'esnext', moduleResolution: 'bundler', noEmit: true, skipLibCheck: true }
  const bundled = await project.compile('bundler.json', bundler, ['everything/all.ts'])
  console.log(
    `types: ${entries.length} entries compiled in ${bundled} ms (bundler), with all libraries checked in ${nodenext} ms (nodenext)`,
  )
})

test('a CommonJS program can require and import the packages', async () => {
  const [major, minor] = process.versions.node.split('.').map(Number) as [number, number]
  const requires = major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19)
  const entries = packages.flatMap(({ name, exports }) => Object.keys(exports).map((path) => `${name}${path.slice(1)}`))
  project.write('required.cjs', entries.map((entry) => `require('${entry}')`).join('\n'))
  if (requires) expect(await project.run(['required.cjs'])).toEqual({ code: 0, out: '', err: '' })
  project.write('imported.cjs', `import('@coppice/vkv').then(({ connect }) => console.log(typeof connect))`)
  expect(await project.run(['imported.cjs'])).toEqual({ code: 0, out: 'function\n', err: '' })
})

test('an embedded cluster leaves nothing open under node --test, in a module and in CommonJS', async () => {
  const body = `
    let cluster
    let db
    before(async () => {
      cluster = await startEmbedded()
      db = await cluster.connect()
    })
    after(() => cluster.close())
    test('a failover loses nothing', async () => {
      await db.kv.put('before', 'kept')
      await cluster.crash((await cluster.status()).primary)
      await db.withLock('name', (lock) => lock.kv.put('after', 'written'))
      assert.deepEqual(await db.kv.getMany(['before', 'after']), ['kept', 'written'])
    })`
  const names = [
    ['assert', 'node:assert/strict'],
    ['{ after, before, test }', 'node:test'],
    ['{ startEmbedded }', '@coppice/embedded'],
  ] as const
  const imports = names.map(([name, from]) => `import ${name} from '${from}'`)
  project.write('runners/module.test.mjs', [...imports, body].join('\n'))
  const dynamic = names.slice(0, 2).map(([name, from]) => `const ${name} = require('${from}')`)
  const late = body.replace(
    'cluster = await',
    `const { startEmbedded } = await import('@coppice/embedded')\ncluster = await`,
  )
  project.write('runners/common.test.cjs', [...dynamic, late].join('\n'))
  // The runner waits for the end of each file's process: an open handle would hold it up for ever.
  const { code, out, err } = await project.run(['--test', 'runners/module.test.mjs', 'runners/common.test.cjs'])
  expect({ code, err }, out).toEqual({ code: 0, err: '' })
  expect(out).toMatch(/pass 2\b/)
})

test('a client loads no server code', async () => {
  const addresses = dev.clusterJson.configServers.map(({ address }) => address)
  // Every module file that Node opens by the time a client has put and got a value, as the loader
  // itself names them.
  const program = [
    `import { register } from 'node:module'`,
    `const hook = 'export async function load(url, context, next) { process._rawDebug(url); return next(url, context) }'`,
    `register('data:text/javascript,' + encodeURIComponent(hook))`,
    `const { connect } = await import('@coppice/vkv')`,
    `const db = await connect('coppice://${addresses.join(',')}')`,
    `await db.kv.put('a', 'b')`,
    `if ((await db.kv.get('a')) !== 'b') process.exitCode = 1`,
    `await db.close()`,
  ]
  project.write('client.mjs', program.join('\n'))
  const { code, err } = await project.run(['client.mjs'])
  expect(code).toBe(0)
  const urls = err.split('\n')
  expect(urls.some((url) => url.includes('@coppice/vkv/dist/index.js'))).toBe(true)
  expect(urls.some((url) => url.includes('node_modules/ws/'))).toBe(true)
  const server =
    /node_modules\/(lmdb|pino|msgpackr|commander)\/|@coppice\/(replica|configsvc|sim|cli)\/|@coppice\/.*server/
  expect(urls.filter((url) => server.test(url))).toEqual([])
})

test('the installed command prints its version and reaches the cluster', async () => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string }
  const command = join(installed, 'cli/bin/coppice.js')
  expect(await project.run([command, '--version'])).toMatchObject({ code: 0, out: `${version}\n` })
  expect(await project.run([command, 'kv', 'put', 'from', 'the command'])).toMatchObject({ code: 0 })
  expect(await project.run([command, 'kv', 'get', 'from'])).toMatchObject({ code: 0, out: 'the command' })
})
