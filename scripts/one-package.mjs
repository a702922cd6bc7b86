// Builds `dist`, the content of the package `coppice`. npm runs this file as `prepare`: after an install in a clone,
// before `npm pack`, and during an install from a git URL.
//
//   dist/packages/NAME/…    each public package, and the bundled command
//   dist/adapters/NAME/…    each adapter
//   dist/entries/NAME.js    the entry point `coppice/NAME`; its types are dist/NAME.d.ts
//   dist/entries/NAME.cjs   the same as CommonJS, with its code in dist/commonjs
//
// An installed package has no workspaces, so imports between packages are rewritten to relative paths.
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, posix, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { withBuildLock } from './package/build-lock.mjs'
import { bundleClient } from './package/bundle-client.mjs'
import { bundleCommand, bundleMachinePrograms, BUNDLER_FILES } from './package/bundle-command.mjs'
import { commonJsFiles } from './package/commonjs-build.mjs'
import { commonJsTypes, declaredExports, genericClasses, loadedExports } from './package/commonjs-types.mjs'
import {
  adapterDirs,
  entriesOf,
  ENTRY_DIR,
  entryFiles,
  isPublic,
  manifestOf,
  publicPackages,
  reexport,
  specifierOf,
  writeEntryModule,
  writeIfChanged,
} from './package/entries.mjs'
import { beginPack } from './package/packing.mjs'
import { compile, removeRemains } from './prepack.mjs'
import { installTools, root } from './setup.mjs'

const DIST = join(root, 'dist')
const COMMAND = join(DIST, 'packages', 'cli')
/**
 * A hash of the inputs from which dist/packages was made. Its modification time is when that was last checked, which
 * packages/cli/bin/coppice.js compares with the time of the last build.
 */
const STAMP = join(DIST, 'packages', '.inputs')
const SPECIFIER = /(\bfrom |\bimport |\bimport\()(['"])(@coppice\/[^'"]+)\2/g
const RELATIVE_SPECIFIER = /(?:\bfrom |\bimport |\bimport\()['"](\.[^'"]+)\.js['"]/g

const read = (file) => readFileSync(file, 'utf8')
const filesIn = (dir) => readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()

/** The files that bundlers for browsers use in place of those for Node. */
function browserFiles({ browser = {}, exports }) {
  const entries = Object.values(exports).filter((files) => files.browser !== undefined)
  return { ...browser, ...Object.fromEntries(entries.map((files) => [files.default, files.browser])) }
}

/** Replaces the names of our packages with relative paths, and drops the link to the source map. */
function linked(code, file, byName) {
  const withFiles = code.replace(SPECIFIER, (_, before, quote, name) => {
    const entry = byName.get(name)
    if (entry === undefined) throw new Error(`${relative(root, file)} imports ${name}, which no package exports`)
    return `${before}${quote}${specifierOf(file, join(DIST, entry.file))}${quote}`
  })
  return withFiles.replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n')
}

/** Returns the path and content of each file that the built packages contribute to dist. */
function packageFiles(dirs) {
  const byName = new Map(entriesOf(dirs).map((entry) => [entry.name, entry]))
  const files = new Map()
  for (const dir of dirs) {
    const manifest = manifestOf(dir)
    const into = join(DIST, relative(root, dir))
    for (const part of manifest.files.filter((file) => !file.startsWith('!'))) {
      for (const file of filesIn(join(dir, part)).filter((name) => /\.(js|d\.ts|html|css|svg)$/.test(name))) {
        const [content, to] = [read(join(dir, part, file)), join(into, part, file)]
        files.set(to, /\.(js|d\.ts)$/.test(file) ? linked(content, to, byName) : content)
      }
    }
    const { name, version, type, imports } = manifest
    const browser = browserFiles(manifest)
    files.set(join(into, 'package.json'), JSON.stringify({ name, version, type, imports, browser }))
  }
  removeUnusedTypes(files, [...byName.values()])
  loadEntriesWithTypes(files, byName)
  return files
}

/**
 * Makes every program that uses a module's types load its entry point, and the main one of its package. TypeScript then
 * names those types as imports of `coppice/NAME` in the user's declaration files, and not by a path that is not exported.
 */
function loadEntriesWithTypes(files, byName) {
  for (const entry of [...byName.values()].filter(isPublic)) {
    const types = join(DIST, entry.file.replace(/\.js$/, '.d.ts'))
    const main = byName.get(entry.name.split('/', 2).join('/'))
    const imports = [...new Set([entry, main])].map(
      ({ path }) => `import '${specifierOf(types, join(DIST, path))}.js';\n`,
    )
    files.set(types, files.get(types) + imports.join(''))
  }
}

/** Removes the declaration files that no entry point imports, directly or not. npm spends time on each file. */
function removeUnusedTypes(files, entries) {
  const used = new Set(entries.map((entry) => join(DIST, entry.file.replace(/\.js$/, '.d.ts'))))
  for (const file of used)
    for (const [, path] of files.get(file)?.matchAll(RELATIVE_SPECIFIER) ?? [])
      used.add(join(dirname(file), `${path}.d.ts`))
  for (const file of files.keys()) if (file.endsWith('.d.ts') && !used.has(file)) files.delete(file)
}

/**
 * Copies the built packages into dist and bundles the command. The cluster of `npm start` runs from these files, so
 * they stay untouched unless one of their inputs has changed.
 */
async function copyPackages(dirs) {
  const files = packageFiles(dirs)
  const hash = createHash('sha256')
  for (const [file, content] of files) hash.update(`${relative(root, file)}\0${content}\0`)
  for (const input of [join(root, 'package-lock.json'), ...BUNDLER_FILES]) hash.update(read(input))
  const stamp = hash.digest('hex')
  if (existsSync(STAMP) && read(STAMP) === stamp) return utimesSync(STAMP, new Date(), new Date())
  rmSync(join(DIST, 'packages'), { recursive: true, force: true })
  for (const [file, content] of files) writeIfChanged(file, content)
  await bundleCommand(COMMAND)
  await bundleMachinePrograms(join(DIST, 'packages', 'machine'))
  await bundleClient(join(DIST, 'packages'))
  writeIfChanged(STAMP, stamp)
}

/**
 * Compiles the adapters into dist without checking types, because their libraries are not installed here.
 * `npm run suites` checks the types, and `isolatedDeclarations` guarantees that both produce the same declarations.
 */
function compileAdapters(entries) {
  const byName = new Map(entries.map((entry) => [entry.name, entry]))
  const outDir = mkdtempSync(join(tmpdir(), 'coppice-adapters-'))
  try {
    compile('-p', join(root, 'adapters', 'tsconfig.unchecked.json'), '--outDir', outDir)
    const current = new Set()
    for (const file of filesIn(outDir).filter((name) => /\.(js|d\.ts)$/.test(name))) {
      const to = join(DIST, 'adapters', file.replace(/([\\/])src([\\/])/, '$1dist$2'))
      writeIfChanged(to, linked(read(join(outDir, file)), to, byName))
      current.add(to)
    }
    removeOthers(join(DIST, 'adapters'), current)
  } finally {
    rmSync(outDir, { recursive: true, force: true })
  }
}

/** Writes the ECMAScript module of `coppice/NAME`, and its types. */
async function writeEntry(entry, generics) {
  const [code, types, target] = [join(DIST, ENTRY_DIR, entry.path), join(DIST, entry.path), join(DIST, entry.file)]
  writeEntryModule(code, reexport(specifierOf(code, target), entry))
  writeIfChanged(`${types}.d.ts`, reexport(specifierOf(types, target), entry))
  const kinds = await (entry.isAdapter ? declaredExports(target) : loadedExports(target))
  writeIfChanged(`${types}.d.cts`, commonJsTypes(`./${posix.basename(entry.path)}.js`, kinds, generics))
}

/** Removes the files of former entry points and chunks. The others may be in use, and are replaced atomically. */
function removeStaleEntries(entries, commonJs) {
  const current = new Set([...entries.flatMap(entryFiles).map((file) => join(DIST, file)), ...commonJs.keys()])
  const others = ['packages', 'adapters']
  for (const name of readdirSync(DIST).filter((each) => !others.includes(each))) removeOthers(join(DIST, name), current)
}

/** Removes the files at or below `path` that are not in `current`. */
function removeOthers(path, current) {
  const files = statSync(path).isDirectory() ? filesIn(path).map((file) => join(path, file)) : [path]
  for (const file of files) if (!current.has(file) && statSync(file).isFile()) rmSync(file)
}

/** Bundles the command from the packages as they are built, and returns the path of its program. */
export async function makeCommand() {
  await withBuildLock(() => copyPackages(publicPackages()))
  return join(COMMAND, 'bin', 'coppice.js')
}

export function makeOnePackage() {
  return withBuildLock(async () => {
    // `npm pack` may be the first command in a clone. Every other caller has installed the dependencies.
    if (process.env.npm_command === 'pack') await installTools({ onlyToPack: true })
    const dirs = publicPackages()
    compile('-b', ...dirs)
    for (const dir of dirs) removeRemains(dir)
    await copyPackages(dirs)
    const entries = entriesOf([...dirs, ...adapterDirs()])
    compileAdapters(entries)
    const generics = genericClasses(join(DIST, 'packages'))
    for (const entry of entries) await writeEntry(entry, generics)
    const commonJs = await commonJsFiles(DIST, entries)
    for (const [file, code] of commonJs) writeIfChanged(file, code)
    removeStaleEntries(entries, commonJs)
    if (process.env.npm_command === 'pack') beginPack()
  })
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  try {
    // `npx coppice` in a clone links the clone into npm's cache, which runs `prepare`, perhaps while nothing is
    // installed yet. A failure would leave that cache entry broken. bin/coppice.js builds what is missing instead.
    if (process.env.npm_command !== 'exec') await makeOnePackage()
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  }
}
