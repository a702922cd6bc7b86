// Builds `dist`, the content of the package `coppice`. npm runs this file as `prepare`: after an install in a clone,
// before `npm pack`, and during an install from a git URL. package/contents.mjs describes the result.
import { createHash } from 'node:crypto'
import { existsSync, rmSync, utimesSync } from 'node:fs'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { withBuildLock } from './package/build-lock.mjs'
import { compile } from './package/compile.mjs'
import { adapterDirs, workspaceDirs } from './package/entries.mjs'
import { DIST, filesIn, read, root, writeIfChanged } from './package/files.mjs'
import { beginPack } from './package/packing.mjs'
import { installTools } from './setup.mjs'

/**
 * A hash of the inputs from which dist was made. Its modification time is when that was last checked, which
 * packages/cli/bin/coppice.js compares with the time of the last build.
 */
const STAMP = join(DIST, 'packages', '.inputs')

function hashOfInputs() {
  const packages = [...workspaceDirs(), ...adapterDirs()]
  const folders = ['scripts/api', 'scripts/package', 'packages/dashboard/static'].map((path) => join(root, path))
  const files = [
    join(root, 'package-lock.json'),
    ...[root, ...packages].map((dir) => join(dir, 'package.json')),
    ...[...folders, ...packages.map((dir) => join(dir, 'src'))].flatMap(filesIn),
  ]
  const hash = createHash('sha256')
  for (const file of files) hash.update(`${relative(root, file)}\0${read(file)}\0`)
  return hash.digest('hex')
}

/**
 * Brings dist up to date with the compiled workspaces. The cluster of `npm start` runs from these files, so only those
 * that change are replaced, and each atomically.
 */
async function updateDist() {
  const stamp = hashOfInputs()
  if (existsSync(STAMP) && read(STAMP) === stamp) return utimesSync(STAMP, new Date(), new Date())
  // That module needs the installed tools.
  const { packageContents } = await import('./package/contents.mjs')
  const files = await packageContents()
  rmSync(STAMP, { force: true })
  for (const [file, content] of files) writeIfChanged(file, content)
  for (const file of filesIn(DIST)) if (!files.has(file)) rmSync(file, { force: true })
  writeIfChanged(STAMP, stamp)
}

/** Builds the package from the workspaces as they are compiled, and returns the path of its command. */
export async function makeCommand() {
  await withBuildLock(updateDist)
  return join(DIST, 'packages', 'cli', 'bin', 'coppice.js')
}

function prepare() {
  return withBuildLock(async () => {
    // `npm pack` may be the first command in a clone. Every other caller has installed the dependencies.
    if (process.env.npm_command === 'pack') await installTools({ onlyToPack: true })
    compile('-b', ...workspaceDirs())
    await updateDist()
    if (process.env.npm_command === 'pack') beginPack()
  })
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  try {
    // `npx coppice` in a clone links the clone into npm's cache, which runs `prepare`, perhaps while nothing is
    // installed yet. A failure would leave that cache entry broken. bin/coppice.js builds what is missing instead.
    if (process.env.npm_command !== 'exec') await prepare()
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  }
}
