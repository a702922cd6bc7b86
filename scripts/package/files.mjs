// Reads and writes the files of the build. This file uses only Node's built-in modules, because it is loaded before
// anything is installed.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))
export const DIST = join(root, 'dist')
export const SOURCE_COMMAND = join(root, 'packages', 'cli', 'bin', 'coppice.js')
export const BUNDLED_COMMAND = join(DIST, 'packages', 'cli', 'bin', 'coppice.js')

/** Runs `main` if the module of `meta` is the program. A failure prints its message, and sets the exit code. */
export function runIfMain(meta, main) {
  if (!meta.main) return
  main().catch((error) => {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  })
}

export const read = (file) => readFileSync(file, 'utf8')

export const hasContent = (file, content) => existsSync(file) && read(file) === content

export const manifestOf = (dir) => JSON.parse(read(join(dir, 'package.json')))

/** The paths of all files below `dir`, in order. */
export function filesIn(dir) {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  return entries.map((entry) => join(entry.parentPath, entry.name)).sort()
}

/** The import specifier with which the file `from` reaches the file `to`. */
export function specifierOf(from, to) {
  const path = relative(dirname(from), to).split(sep).join('/')
  return path.startsWith('.') ? path : `./${path}`
}

/** Replaces a file atomically, and leaves it untouched if it already has this content. */
export function writeIfChanged(file, content) {
  if (hasContent(file, content)) return
  mkdirSync(dirname(file), { recursive: true })
  const temporary = `${file}.${process.pid}.tmp`
  writeFileSync(temporary, content)
  renameSync(temporary, file)
}
