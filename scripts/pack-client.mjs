#!/usr/bin/env node
// Packs `coppice-client`: the entry points of `coppice` that an application needs to use a cluster, without the
// servers and the command. The package has no native code and no install scripts.
//
//   npm run pack:client [-- DIR]          (default: ./tarballs/client)
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { build } from './build.mjs'
import { entryPoints } from './package/entries.mjs'
import { DIST, manifestOf, read, root } from './package/files.mjs'

/** The entry points besides the adapters. */
const CLIENT_ENTRIES = ['.', './machine', './mergeable', './vkv/adapter', './vkv/otel']
/** The only libraries that client code may import. They are plain JavaScript, without dependencies of their own. */
const LIBRARIES = ['ws', 'ws-for-bun', 'zod']
/** Matches an import statement of a built file, or a call of `import` or `require` with a plain name. */
const IMPORT = /(?:(?:^|[;}*]|\bimport[^'";\n]+)\s*(?:import|from)|\bimport\(|\brequire\()\s*['"]([\w@#./:-]+)['"]/gm
const COMMENT_LINE = /^\s*(?:\/[/*]|\*).*$/gm

const README = `# coppice-client

The client of Coppice and its adapters, without the servers. Install it under the name \`coppice\`, so that the programs
of the manual run unchanged:

    npm install coppice@file:./coppice-client-VERSION.tgz
`

/** Returns the files of dist that `starts` import, directly or not. Throws if one of them imports a server library. */
function reachableFrom(starts, allowed) {
  const files = new Set(starts)
  for (const file of files) {
    const isTypes = /\.d\.c?ts$/.test(file)
    for (const [, specifier] of read(file).replace(COMMENT_LINE, '').matchAll(IMPORT)) {
      const library = /^(@[^/]+\/)?[^/]+/.exec(specifier)[0]
      if (specifier.startsWith('.'))
        files.add(join(dirname(file), isTypes ? specifier.replace(/\.(c?)js$/, '.d.$1ts') : specifier))
      else if (!isBuiltin(specifier) && !specifier.startsWith('#') && !allowed.includes(library))
        throw new Error(`${relative(root, file)} is client code, but imports ${specifier}`)
    }
  }
  return files
}

const peersOf = (entries) => entries.flatMap(({ dir }) => Object.keys(manifestOf(dir).peerDependencies ?? {}))

function filesOf(entries) {
  const endings = (isAdapter) => ['.js', '.cjs', '.d.ts', '.d.cts', ...(isAdapter ? ['.sync.cjs'] : [])]
  const starts = entries.flatMap(({ file, browserFile, isAdapter }) =>
    [...endings(isAdapter).map((each) => file + each), browserFile ?? []].flat(),
  )
  const others = [join(DIST, 'types/commonjs/package.json'), join(root, 'LICENSE')]
  others.push(...Object.values(manifestOf(root).imports['#bundle-check']).map((file) => join(root, file)))
  return [...reachableFrom(starts, [...LIBRARIES, ...peersOf(entries)]), ...others]
}

function manifestFor(entries, files) {
  // A user's declaration files may name the types of further entry points.
  const paths = entryPoints().flatMap(({ path, file }) => (files.includes(`${file}.d.ts`) ? path : []))
  const { version, license, type, engines, imports, typesVersions, ...full } = manifestOf(root)
  const some = (object, isKept) => Object.fromEntries(Object.entries(object).filter(([name]) => isKept(name)))
  const isOfClient = (name) => peersOf(entries).includes(name)
  return {
    ...{ name: 'coppice-client', version, description: 'The client of Coppice, without the servers.', license },
    ...{ type, engines, imports, typesVersions },
    exports: some(full.exports, (path) => path === './package.json' || paths.includes(path)),
    dependencies: some(full.dependencies, (name) => LIBRARIES.includes(name)),
    peerDependencies: some(full.peerDependencies, isOfClient),
    peerDependenciesMeta: some(full.peerDependenciesMeta, isOfClient),
  }
}

/** Packs a directory without running its scripts, and returns npm's report: `filename`, `size` and so on. */
function npmPack(dir, into) {
  const args = ['pack', '--ignore-scripts', '--json', '--loglevel=error', '--pack-destination', into, dir]
  // Under npm this is the path of npm's script. On Windows, the command npm is a batch file, which needs a shell.
  const script = process.env.npm_execpath
  const { status, stdout, stderr, error } = script?.endsWith('.js')
    ? spawnSync(process.execPath, [script, ...args], { encoding: 'utf8' })
    : spawnSync('npm', args, { encoding: 'utf8', shell: process.platform === 'win32' })
  if (status !== 0) throw new Error(`npm pack failed: ${error?.message ?? ''}\n${stderr}`)
  return Object.values(JSON.parse(stdout))[0]
}

function packClient(into) {
  const entries = entryPoints().filter(({ path, isAdapter }) => isAdapter || CLIENT_ENTRIES.includes(path))
  const files = filesOf(entries)
  const manifest = manifestFor(entries, files)
  const dir = mkdtempSync(join(tmpdir(), 'coppice-client-'))
  try {
    for (const file of files) cpSync(file, join(dir, relative(root, file)))
    writeFileSync(join(dir, 'package.json'), JSON.stringify(manifest, null, 2))
    writeFileSync(join(dir, 'README.md'), README.replace('VERSION', manifest.version))
    mkdirSync(into, { recursive: true })
    return npmPack(dir, into)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

try {
  await build()
  const into = resolve(process.argv[2] ?? join(root, 'tarballs', 'client'))
  const { filename, size } = packClient(into)
  process.stdout.write(`${join(into, filename)}  ${Math.ceil(size / 1024)} KiB\n`)
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 1
}
