// Directories as one file, which needs nothing but Node to be read: gzip of JSON, paths to texts or to
// bytes in base64, which may be compressed.
import { isUtf8 } from 'node:buffer'
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gunzipSync, gzipSync } from 'node:zlib'

const here = fileURLToPath(new URL('.', import.meta.url))

export const COMMITS = {
  '0.1.0': '826efd4',
  '0.2.0': '7b201c16',
  '0.3.0': 'd2ad7268',
  '0.4.0': '0864f4b7',
  '0.5.0': 'ef16ba24',
  '0.6.0': '60e3e6e6',
  '0.7.0': '4030a9ac',
  '0.8.0': 'b2b1cec4',
  '0.9.0': '253fab4a',
  '0.10.0': '0c2a24d7',
  '0.11.0': '0a5344e9',
}

/** The released versions, oldest first. Each has a directory here. */
export const RELEASES = Object.keys(COMMITS)

/** The directory of a release, which is given by its version or its commit. */
const dirOf = (release) => join(here, RELEASES.find((version) => COMMITS[version] === release) ?? release)

/** Packs the files below `dir` whose paths are `wanted`. */
export function pack(dir, wanted, into) {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const paths = entries.map((entry) =>
    join(entry.parentPath, entry.name)
      .slice(dir.length + 1)
      .replaceAll('\\', '/'),
  )
  const files = paths.filter((path) => wanted.test(path)).sort()
  const all = Object.fromEntries(files.map((path) => [path, contentOf(join(dir, path))]))
  writeFileSync(into, gzipSync(JSON.stringify(all), { level: 9 }))
}

function contentOf(file) {
  const bytes = readFileSync(file)
  // A store's files are mostly zeros, and together too long for one string.
  if (bytes.includes(0)) return { gzip: gzipSync(bytes, { level: 9 }).toString('base64') }
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}

const read = (archive) => JSON.parse(gunzipSync(readFileSync(archive)).toString())

export function unpack(archive, into) {
  for (const [path, content] of Object.entries(read(archive))) writeFile(join(into, path), bytesOf(content))
}

function writeFile(path, content) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}

function bytesOf(content) {
  if (typeof content === 'string') return content
  return 'gzip' in content ? gunzipSync(Buffer.from(content.gzip, 'base64')) : Buffer.from(content.base64, 'base64')
}

/**
 * Installs a release in `project`, with the libraries in `libraries`. Returns its node_modules. There, `@coppice/NAME` is
 * the release's workspace, and `@coppice/cli/bin/coppice.js` its command. From 0.11.0 on, `coppice` is its package.
 */
export function unpackPackages(project, release, libraries = join(here, '../../node_modules')) {
  const installed = join(project, 'node_modules')
  const bundle = join(dirOf(release), 'bundle.json.gz')
  if (existsSync(bundle)) unpackBundle(bundle, installed)
  else unpackWorkspaces(join(dirOf(release), 'packages.json.gz'), join(installed, '@coppice'))
  for (const name of readdirSync(libraries))
    if (!/^(\.|@?coppice$)/.test(name)) symlinkSync(join(libraries, name), join(installed, name), 'junction')
  return installed
}

function unpackWorkspaces(archive, scope) {
  unpack(archive, scope)
  for (const name of readdirSync(scope)) {
    // These manifests name their sources under that condition; there are none here.
    const manifest = join(scope, name, 'package.json')
    writeFileSync(manifest, readFileSync(manifest, 'utf8').replaceAll('coppice-source', 'no-source'))
  }
}

/** Also gives the bundle's entry points the names and paths of the workspaces, so that one test can run every release. */
function unpackBundle(archive, installed) {
  unpack(archive, join(installed, 'coppice'))
  const write = (path, text) => writeFile(join(installed, '@coppice', path), text)
  for (const entry of Object.keys(JSON.parse(readFileSync(join(installed, 'coppice/package.json'), 'utf8')).exports)) {
    if (entry.endsWith('.json')) continue
    const [, name = 'vkv', file = 'index'] = entry.split('/')
    const exports = { '.': './dist/index.js', './*': './dist/*.js' }
    write(`${name}/package.json`, JSON.stringify({ name: `@coppice/${name}`, type: 'module', exports }))
    write(`${name}/dist/${file}.js`, `export * from 'coppice${entry.slice(1)}'\n`)
  }
  for (const path of ['cli/bin/coppice.js', 'cli/dist/main.js'])
    write(path, "import '../../../coppice/bin/coppice.js'\n")
}

/** Unpacks a release's `examples`, its `chart`, the pages of its `manual` that have programs, or the `data` that it wrote. */
export function unpackReleased(what, into, release) {
  unpack(join(dirOf(release), `${what}.json.gz`), into)
}
