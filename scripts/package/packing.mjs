// npm reads `dist` after `prepare` has exited and released the build lock, and another command in the clone could
// meanwhile build it from changed sources. As the `postpack` script, this file deletes a tarball that was read from a
// changing `dist`. It uses only Node's built-in modules, because it is loaded before anything is installed.
import { createHash } from 'node:crypto'
import { existsSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DIST, filesIn, read, root } from './files.mjs'

/** Holds the fingerprint of `dist` as `prepare` left it. It stays, because a second pack may still need it. */
const MARKER = join(root, '.packing')
/** Running the command changes these paths, and the package does not depend on their age or includes none of them. */
const VOLATILE = /bundle[\\/]cache|\.inputs$/

function fingerprint() {
  const hash = createHash('sha256')
  for (const file of filesIn(DIST))
    if (!VOLATILE.test(file)) hash.update(`${file}\0${statSync(file, { throwIfNoEntry: false })?.mtimeMs}\0`)
  return hash.digest('hex')
}

/** The caller holds the build lock, and has completed `dist`. */
export function beginPack() {
  writeFileSync(MARKER, fingerprint())
}

const isUnchanged = () => existsSync(MARKER) && read(MARKER) === fingerprint()

if (import.meta.main && process.env.npm_command === 'pack' && !isUnchanged()) {
  const { INIT_CWD = root, npm_config_pack_destination: destination = '.', npm_config_dry_run: isDry } = process.env
  const tarball = resolve(INIT_CWD, destination, `coppice-${process.env.npm_package_version}.tgz`)
  if (isDry !== 'true') rmSync(tarball, { force: true })
  process.stderr.write(`another command changed dist while npm was packing it, so ${tarball} is deleted: pack again\n`)
  process.exitCode = 1
}
