// Protects `dist` while npm packs it. npm reads the files after `prepare` has exited and released the build lock, and
// another command in the clone could meanwhile replace the entry points with ones that work only in a clone. As the
// `postpack` script, this file deletes a tarball that was read from a changing `dist`.
// This file uses only Node's built-in modules, because it is loaded before anything is installed.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** Holds the fingerprint of `dist` as `prepare` left it. The modification time is the start of a running pack. */
const MARKER = join(root, '.packing')
/** A pack that was interrupted leaves its marker behind. */
const MAX_PACK_MS = 300_000
/** Running the command changes these paths, and the package does not depend on their age or includes none of them. */
const VOLATILE = /bundle[\\/]cache|\.inputs$/

function fingerprint() {
  const hash = createHash('sha256')
  for (const name of readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' }).sort()) {
    const stats = statSync(join(root, 'dist', name), { throwIfNoEntry: false })
    if (stats?.isFile() && !VOLATILE.test(name)) hash.update(`${name}\0${stats.mtimeMs}\0`)
  }
  return hash.digest('hex')
}

/** The caller holds the build lock, and has completed `dist`. */
export function beginPack() {
  writeFileSync(MARKER, fingerprint())
}

export function isPacking() {
  return existsSync(MARKER) && Date.now() - statSync(MARKER).mtimeMs < MAX_PACK_MS
}

/** Returns whether `dist` is unchanged. The marker stays, because a second pack may still need its content. */
function endPack() {
  if (!existsSync(MARKER)) return false
  utimesSync(MARKER, 0, 0)
  return readFileSync(MARKER, 'utf8') === fingerprint()
}

const isPostpack = process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href
if (isPostpack && process.env.npm_command === 'pack' && !endPack()) {
  const { INIT_CWD = root, npm_config_pack_destination: destination = '.', npm_config_dry_run: isDry } = process.env
  const tarball = resolve(INIT_CWD, destination, `coppice-${process.env.npm_package_version}.tgz`)
  if (isDry !== 'true') rmSync(tarball, { force: true })
  process.stderr.write(`another command changed dist while npm was packing it, so ${tarball} is deleted: pack again\n`)
  process.exitCode = 1
}
