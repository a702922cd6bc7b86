// The packed package in the tools of a user: Jest, a `require` that cannot load ECMAScript modules, and a compiler that
// writes declaration files.
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { entryPoints } from '../../../scripts/package/entries.mjs'
import { ForeignProject } from '../support/foreign-project.ts'
import { BROAD_TEST, expectPasses, JEST_VERSION, MANUAL_TEST } from '../support/jest.ts'
import { unexportedTypes } from '../support/public-types.ts'
import { installedFromNpm } from '../support/runtimes.ts'
import { INSTALL_MS } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

const project = new ForeignProject()
const dist = join(project.dir, 'node_modules/coppice/dist')
/** These types of the lower layers have members for Coppice's own parts, whose types are not exported. */
const WITH_INTERNAL_PARTS = 'AdminClient Clerk ClerkLike ConfigNode ListenOptions RunOptions StartReplicaOptions'.split(
  ' ',
)
/** Makes `require` choose the CommonJS build, as Jest's does. */
const ONLY_COMMONJS = '--no-experimental-require-module'

beforeAll(async () => {
  await unpackTodaysPackage(project.dir)
  project.write('package.json', '{}')
}, INSTALL_MS)
afterAll(() => project.remove())

test('Jest needs no configuration', { timeout: INSTALL_MS }, async () => {
  project.write('manual.test.js', MANUAL_TEST)
  project.write('broad.test.js', BROAD_TEST)
  await expectPasses(project, 4, [join(await installedFromNpm('jest', JEST_VERSION), 'jest/bin/jest.js')])
})

test('require loads the ECMAScript modules without a warning', async () => {
  project.write(
    'one.cjs',
    `const { open } = require('coppice')\nimport('coppice').then((all) => console.log(all.open === open))`,
  )
  expect(await project.run(['one.cjs'])).toEqual({ code: 0, out: 'true\n', err: '' })
})

test('the CommonJS build has the exports of the other, and each recognizes the errors of the other', async () => {
  const names = entryPoints().flatMap(({ specifier, isAdapter }) => (isAdapter ? [] : specifier))
  project.write(
    'copies.cjs',
    `const assert = require('node:assert/strict')
    const recognized = new Set()
    void (async () => {
      for (const name of ${JSON.stringify(names)}) {
        const [required, imported] = [require(name), await import(name)]
        assert.deepEqual(Object.keys(required).sort(), Object.keys(imported), name)
        for (const [key, type] of Object.entries(required)) {
          if (!(type?.prototype instanceof Error)) continue
          assert.notEqual(type, imported[key])
          const error = Object.create(type.prototype)
          assert(!(error instanceof class extends type {}) && !(new Error() instanceof type) && !(null instanceof type))
          if (error instanceof imported[key]) recognized.add(key)
          else console.error(key)
        }
      }
      const { CompactedError, CoppiceError, InvalidValueError } = require('coppice')
      const compacted = new (await import('coppice')).CompactedError(1, 2)
      console.log([CompactedError, CoppiceError, InvalidValueError].map((type) => compacted instanceof type).join())
      console.log(recognized.size > 10)
    })()`,
  )
  const { code, out, err } = await project.run([ONLY_COMMONJS, 'copies.cjs'])
  expect({ code, out, err }).toEqual({ code: 0, out: 'true,true,false\ntrue\n', err: '' })
})

test('the chunks that the CommonJS build loads late need no ECMAScript module either', async () => {
  const matchesIn = (ending: string, pattern: RegExp) =>
    readdirSync(join(dist, 'chunks'))
      .filter((file) => file.endsWith(ending))
      .flatMap((file) => [...readFileSync(join(dist, 'chunks', file), 'utf8').matchAll(pattern)])
  const late = matchesIn('.cjs', /=>\s*require\(\s*"\.\/([^"]+)"/g)
  expect(late).not.toEqual([])
  expect(late).toHaveLength(matchesIn('.js', /\bimport\(\s*"\.\/[^"]+"/g).length)
  project.write(
    'late.cjs',
    late.map(([, file]) => `require(${JSON.stringify(join(dist, 'chunks', file!))})`).join('\n'),
  )
  expect(await project.run([ONLY_COMMONJS, 'late.cjs'])).toEqual({ code: 0, out: '', err: '' })
})

test('a required adapter uses the CommonJS build of its library, and the client that the program requires', async () => {
  const exports = { require: './index.cjs', default: './index.js' }
  project.write('adapter/node_modules/keyv/package.json', JSON.stringify({ version: '5.6.0', type: 'module', exports }))
  project.write('adapter/node_modules/keyv/index.js', `throw new Error('the other build of the library was loaded')`)
  project.write('adapter/node_modules/keyv/index.cjs', 'module.exports = class Keyv {}')
  cpSync(join(dist, '..'), join(project.dir, 'adapter/node_modules/coppice'), { recursive: true })
  project.write(
    'adapter/main.cjs',
    `const { KeyvCoppice } = require('coppice/keyv')
    try {
      new KeyvCoppice('coppice://127.0.0.1:1', { misspelt: true })
    } catch (error) {
      console.log(error.constructor === require('coppice').CoppiceError)
    }`,
  )
  for (const flags of [[], [ONLY_COMMONJS]])
    expect(await project.run([...flags, 'adapter/main.cjs'])).toEqual({ code: 0, out: 'true\n', err: '' })
})

test.each(['esm', 'cjs'] as const)('an adapter works in a bundle of the format %s', async (format) => {
  const contents = `import { CoppiceStore } from 'coppice/express-rate-limit'
    new CoppiceStore('coppice://127.0.0.1:1').shutdown().then(() => console.log('closed'))`
  const outfile = join(project.dir, `bundled.${format === 'esm' ? 'mjs' : 'cjs'}`)
  await build({ stdin: { contents, resolveDir: project.dir }, bundle: true, platform: 'node', format, outfile })
  expect(await project.run([outfile])).toEqual({ code: 0, out: 'closed\n', err: '' })
})

test('a required cluster and client work with an imported state machine and imported working copies', async () => {
  project.write(
    'mixed.cjs',
    `const { startEmbedded } = require('coppice/embedded')
    void (async () => {
      const { command, defineMachine } = await import('coppice/machine')
      const { counter, openWorkspace } = await import('coppice/mergeable')
      const commands = { add: command((state) => ++state.n) }
      const tally = defineMachine({ name: 'tally', version: 1, initial: () => ({ n: 0 }), commands })
      const cluster = await startEmbedded({ replicas: 1, groups: { tally } })
      console.log(await (await cluster.connect({ group: 'tally' })).machine(tally).add())
      const workspace = await openWorkspace(() => cluster.connect(), { dir: 'copies' })
      const copy = await workspace.open('visits', counter())
      copy.edit((visits) => visits.add(2))
      await copy.sync()
      console.log(copy.view)
      await workspace.close()
      await cluster.close()
    })()`,
  )
  expect(await project.run([ONLY_COMMONJS, 'mixed.cjs'])).toEqual({ code: 0, out: '1\n2\n', err: '' })
})

test('an embedded cluster leaves nothing open under node --test, in a module and in CommonJS', async () => {
  const names = [
    ['assert', 'node:assert/strict'],
    ['{ test }', 'node:test'],
    ['{ startEmbedded }', 'coppice/embedded'],
  ]
  const body = `
    test('a failover loses nothing', async () => {
      const cluster = await startEmbedded()
      const db = await cluster.connect()
      await db.kv.put('before', 'kept')
      await cluster.crash((await cluster.status()).primary)
      await db.withLock('name', (lock) => lock.kv.put('after', 'written'))
      assert.deepEqual(await db.kv.getMany(['before', 'after']), ['kept', 'written'])
      await cluster.close()
    })`
  project.write('runners/module.mjs', names.map(([name, from]) => `import ${name} from '${from}'\n`).join('') + body)
  project.write(
    'runners/common.cjs',
    names.map(([name, from]) => `const ${name} = require('${from}')\n`).join('') + body,
  )
  // The runner waits for the end of each file's process, so an open handle would hold it up for ever.
  const { code, out, err } = await project.run(['--test', 'runners/module.mjs', 'runners/common.cjs'])
  expect({ code, err }, out).toEqual({ code: 0, err: '' })
  expect(out).toMatch(/pass 2\b/)
})

test('the signatures of the API for applications name only types that a user can import', () => {
  const users = unexportedTypes(dist).map((line) => /: (\w+) names/.exec(line)![1])
  expect([...new Set(users)].sort()).toEqual(WITH_INTERNAL_PARTS)
})

test.each(['mts', 'cts'])('the declarations of a shared .%s module keep the types that it infers', async (ending) => {
  // The module imports neither the client nor the protocol.
  project.write(
    `${ending}/shared.${ending}`,
    `import { startEmbedded } from 'coppice/embedded'
    export const connect = async () => (await startEmbedded()).connect()
    export const lock = async () => (await connect()).lock('job')
    export const permits = async () => (await connect()).semaphore('reports', { limit: 2 })
    export const lead = async () => (await connect()).elect('scheduler')
    export const session = async () => (await connect()).session()
    export const clerk = async () => (await connect()).clerk
    export const clock = async () => (await clerk()).clock`,
  )
  await project.compile(
    'shared.json',
    { module: 'nodenext', skipLibCheck: true, declaration: true, rootDir: ending, outDir: 'out' },
    [ending],
  )
  const declared = `shared.d.${ending}`
  expect(readFileSync(join(project.dir, 'out', declared), 'utf8')).not.toMatch(/\bany\b|dist\//)
  const calls = ['connect', 'lock', 'permits', 'lead', 'session', 'clerk', 'clock']
  const misspelt = calls.map((name) => `// @ts-expect-error\nvoid shared.${name}().then((each) => each.relese())`)
  project.write(
    `app/app.${ending}`,
    [`import * as shared from './shared.${ending.replace('t', 'j')}'`, ...misspelt].join('\n'),
  )
  cpSync(join(project.dir, 'out', declared), join(project.dir, 'app', declared))
  await project.compile('app.json', { module: 'nodenext', skipLibCheck: true, noEmit: true }, [`app/app.${ending}`])
})
