// The packed package contains its public names and no others, in few files and few bytes.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { build } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { adapterDirs, entryPoints, ownModules, workspaceDirs } from '../../../scripts/package/entries.mjs'
import { filesIn, manifestOf } from '../../../scripts/package/files.mjs'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { INSTALL_MS, packed } from '../support/tarball.ts'
import { unpackTodaysPackage } from '../support/unpacked-package.ts'

/** The manual, the examples and deploy/ take about 600 KB of this. */
const MAX_TARBALL_BYTES = 5_450_000
const MAX_FILES_OF_ENTRY = 30
const MAX_BROWSER_BYTES = 390_000

const project = new ForeignProject()
const installed = join(project.dir, 'node_modules/coppice')
const entries = entryPoints()
/** The adapters cannot be loaded without their libraries. */
const loadable = entries.filter(({ isAdapter }) => !isAdapter)
const read = (file: string) => readFileSync(file, 'utf8')

beforeAll(() => unpackTodaysPackage(project.dir), INSTALL_MS)
afterAll(() => project.remove())

async function printedBy(program: string): Promise<unknown> {
  project.write('program.mjs', program)
  const { out, err } = await project.run(['program.mjs'])
  expect(err).toBe('')
  return JSON.parse(out)
}

/** Matches what a built file loads at once. A chunk that CommonJS loads late is required in a callback. */
const LOADS = {
  '.js': /(?:\bimport|[\s}]from)\s*["']([\w@#./:-]+)["']/g,
  '.cjs': /(?<!=>\s*)\brequire\(\s*["']([\w@#./:-]+)["']/g,
}

/** The files of the package and the libraries that an entry point loads in one format. */
function loadedBy(specifier: string, ending: keyof typeof LOADS): { own: string[]; libraries: string[] } {
  const { file } = entries.find((each) => each.specifier === specifier)!
  const own = new Set([join(installed, relative(REPOSITORY, file)) + ending])
  const libraries = new Set<string>()
  for (const each of own)
    for (const [, path] of read(each).matchAll(LOADS[ending])) {
      if (path!.startsWith('.')) own.add(join(dirname(each), path!))
      else if (path === '#bundle-check') own.add(join(installed, `dist/entries/empty${ending}`))
      else libraries.add(path!)
    }
  return { own: [...own], libraries: [...libraries] }
}

test('the tarball is small', async () => {
  expect(statSync((await packed()).tarball).size).toBeLessThan(MAX_TARBALL_BYTES)
})

test('the links of all packed pages lead to packed files', () => {
  const pages = filesIn(installed).filter((file) => file.endsWith('.md'))
  const targets = pages.flatMap((page) =>
    [...read(page).matchAll(/\]\((?!https?:)([^)#\s]+)/g)].map(([, path]) => join(dirname(page), path!)),
  )
  expect(targets).toContain(join(installed, 'docs/guide/queues.md'))
  const missing = targets.filter((path) => !existsSync(path)).map((path) => relative(installed, path))
  expect(missing).toEqual([])
})

test('no entry point loads more than 30 of our files', async () => {
  for (const { specifier } of entries)
    for (const ending of ['.js', '.cjs'] as const)
      expect(loadedBy(specifier, ending).own.length, specifier + ending).toBeLessThanOrEqual(MAX_FILES_OF_ENTRY)

  // Node agrees with that count.
  project.write('count.cjs', `require('coppice/embedded'); console.log(JSON.stringify(Object.keys(require.cache)))`)
  const { out } = await project.run(['--no-experimental-require-module', 'count.cjs'])
  const loaded = (JSON.parse(out) as string[]).filter((file) => file.startsWith(installed))
  expect(loaded.sort()).toEqual(loadedBy('coppice/embedded', '.cjs').own.sort())
})

test('a client loads no server code', () => {
  const { own, libraries } = loadedBy('coppice', '.js')
  expect(libraries.filter((name) => !name.startsWith('node:'))).toEqual(['#ws'])
  const hasServer = (files: readonly string[]) =>
    files.some((file) => /\b(ReplicaNode|ConfigNode|KvMachine)\b/.test(read(file)))
  expect([hasServer(own), hasServer(loadedBy('coppice/embedded', '.js').own)]).toEqual([false, true])
})

test.each(['mjs', 'cjs'])(
  "under Node's permission model, a cluster runs in memory, and one on disk says why it cannot: %s",
  async (ending) => {
    const load =
      ending === 'mjs'
        ? "import { startEmbedded } from 'coppice/embedded'"
        : "const { startEmbedded } = require('coppice/embedded')"
    project.write(
      `permission.${ending}`,
      `${load}
    async function main() {
      await using cluster = await startEmbedded({ storage: process.argv[2] })
      const { kv } = await cluster.connect()
      await kv.put('key', 'long'.repeat(10_000))
      console.log((await kv.get('key')).length)
    }
    main().catch((error) => console.log(error.message))`,
    )
    const printed = async (storage: string, ...flags: string[]) =>
      (await project.run([...flags, '--no-experimental-require-module', `permission.${ending}`, storage])).out.trim()
    const restricted = ['--permission', '--allow-fs-read=*']
    const dir = join(project.dir, `data-${ending}`)
    expect(await printed('memory', ...restricted)).toBe('40000')
    expect(await printed(dir, ...restricted, '--allow-fs-write=*', '--allow-addons', '--allow-net')).toContain(
      "needs fsync, which Node's permission model forbids",
    )
    expect(await printed(dir)).toBe('40000')
  },
)

test('no file names an asset, which the build of a Next.js application would fail to find', () => {
  const asset = /new URL\([^()]*,\s*import\.meta\.url\s*\)/
  expect(filesIn(join(installed, 'dist')).filter((file) => asset.test(read(file)))).toEqual([])
})

test('the client for browsers is small', async () => {
  const stdin = { contents: "export * from 'coppice'", resolveDir: project.dir }
  const { outputFiles } = await build({ stdin, bundle: true, minify: true, format: 'esm', write: false })
  expect(outputFiles[0]!.contents.length).toBeLessThanOrEqual(MAX_BROWSER_BYTES)
})

test('the import map of a page needs only the files that the manual names', async () => {
  const librariesOf = async (name: string) => {
    const entryPoints = [join(installed, `dist/packages/${name}/dist/browser.js`)]
    const { metafile } = await build({
      entryPoints,
      bundle: true,
      packages: 'external',
      format: 'esm',
      write: false,
      metafile: true,
    })
    return [...new Set(Object.values(metafile.outputs)[0]!.imports.map(({ path }) => path))]
  }
  expect([await librariesOf('vkv'), await librariesOf('mergeable')]).toEqual([[], []])
})

test('the command evaluates neither the client nor a server before it needs one', async () => {
  const libraries = await printedBy(`import { createRequire } from 'node:module'
    const require = createRequire(import.meta.url)
    process.argv.push('version')
    process.stdout.write = () => true
    process.on('exit', () => require('node:fs').writeSync(1, JSON.stringify(Object.keys(require.cache))))
    require('./node_modules/coppice/bin/coppice.js')`)
  expect((libraries as string[]).filter((file) => !file.startsWith(installed))).toEqual([])
})

test('each entry point exports the names of its list, and no others', async () => {
  const listed = (list: string) => /^export \{([^}]*)\}/m.exec(read(list))?.[1]!.match(/\w+/g) ?? []
  const specifiers = loadable.map(({ specifier }) => specifier)
  const exported =
    await printedBy(`const all = await Promise.all(${JSON.stringify(specifiers)}.map((name) => import(name)))
    // Node prints the name of an error's class, which a bundler may have changed.
    const nameOf = ([key, value]) => (value?.prototype instanceof Error ? value.name : key)
    console.log(JSON.stringify(all.map((module) => Object.entries(module).map(nameOf))))`)
  expect(exported).toEqual(loadable.map(({ list }) => listed(list).sort()))
  expect((exported as string[][])[0]).toContain('connect')
  expect((exported as string[][]).flat()).not.toContain('checkConnectOptions')
})

test('nothing else can be imported', async () => {
  const paths = [...ownModules().keys()].map((name) => name.slice(1))
  const others = paths.filter((path) => !entries.some((entry) => entry.specifier === path))
  const specifiers = [...others, 'coppice/dist/entries/index.js']
  expect(specifiers).toContain('coppice/protocol/internal/helpers')
  const codes = await printedBy(`const codeOf = (name) => import(name).then(() => name, (error) => error.code)
    console.log(JSON.stringify(await Promise.all(${JSON.stringify(specifiers)}.map(codeOf))))`)
  expect(new Set(codes as string[])).toEqual(new Set(['ERR_PACKAGE_PATH_NOT_EXPORTED']))

  const lines = ['checkConnectOptions', 'type AsyncContext'].map(
    (name, i) => `// @ts-expect-error\nexport { ${name} } from 'coppice/clerk${i === 0 ? '' : '/core'}'`,
  )
  for (const ending of ['mts', 'cts']) project.write(`hidden/internal.${ending}`, lines.join('\n'))
  await project.compile('hidden.json', { module: 'nodenext', noEmit: true, skipLibCheck: true }, ['hidden'])
})

test('every entry point compiles in both module formats without the types of Node', async () => {
  const all = loadable.map(({ specifier }, i) => `export * as e${i} from '${specifier}'`).join('\n')
  for (const ending of ['mts', 'cts']) project.write(`everything/all.${ending}`, all)
  await project.compile('everything.json', { module: 'nodenext', noEmit: true }, ['everything'])
})

test('the peers have the ranges that the adapters and the workspaces are tested with', () => {
  const ranges = [...workspaceDirs(), ...adapterDirs()].map((dir) => manifestOf(dir).peerDependencies)
  expect(manifestOf(installed).peerDependencies).toEqual(Object.assign({}, ...ranges))
})

test('every bundle has the licenses of its libraries, and no path of the clone', async () => {
  const { clone } = await packed()
  const bundled = new Set<string>()
  for (const file of filesIn(join(installed, 'dist'))) {
    const code = read(file)
    expect(code.includes(clone), file).toBe(false)
    for (const [, name] of code.matchAll(/This file includes parts of (\S+)/g)) {
      bundled.add(name!)
      const dir = join(project.dir, 'node_modules', name!)
      const { license, version, author } = JSON.parse(read(join(dir, 'package.json')))
      const ownText = () =>
        read(
          join(
            dir,
            readdirSync(dir).find((each) => /^license/i.test(each))!,
          ),
        ).trim()
      // The package's own LICENSE has the text of the Apache License, so such a library needs only its attribution.
      const isApache = license === 'Apache-2.0' && author?.name !== undefined
      const notice = isApache ? `${name} ${version}, by ${author.name}, under the Apache License 2.0` : ownText()
      expect(code.includes(notice), `${name} in ${relative(installed, file)}`).toBe(true)
    }
  }
  expect(read(join(installed, 'LICENSE'))).toMatch(/Apache License\s+Version 2\.0/)
  expect([...bundled]).toEqual(expect.arrayContaining(['commander', 'node-diff3', 'zod']))
})
