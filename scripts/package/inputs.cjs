// Decides whether the bundle in dist was made from the sources as they are now. Every start of the command in a clone
// asks that, so this file is CommonJS, which Node loads sooner.
const { existsSync, readdirSync, readFileSync, statSync } = require('node:fs')
const { join } = require('node:path')

const root = join(__dirname, '..', '..')
/** Holds the hash of the inputs. Its modification time is when they were read. Without a bundle, it does not exist. */
const STAMP = join(root, 'dist', 'packages', '.inputs')

/** The files from which the bundle is made, and their folders, relative to the root. */
function inputs() {
  const packages = ['packages', 'adapters']
    .flatMap((parent) => readdirSync(`${root}/${parent}`).map((name) => `${parent}/${name}`))
    .filter((dir) => existsSync(`${root}/${dir}/package.json`))
  const files = ['package.json', 'package-lock.json', 'tsconfig.json', ...packages.map((dir) => `${dir}/package.json`)]
  const folders = ['entries', 'scripts/api', 'scripts/package', 'packages/dashboard/static']
  folders.push(...packages.map((dir) => `${dir}/src`))
  for (const folder of folders)
    for (const entry of readdirSync(`${root}/${folder}`, { withFileTypes: true })) {
      // Editors keep their locks and swap files under such names.
      if (entry.name.startsWith('.')) continue
      const list = entry.isDirectory() ? folders : files
      list.push(`${folder}/${entry.name}`)
    }
  return { files, folders }
}

function hashOfInputs() {
  const hash = require('node:crypto').createHash('sha256')
  for (const file of inputs().files.sort()) hash.update(`${file}\0`).update(readFileSync(`${root}/${file}`))
  return hash.digest('hex')
}

function isBundleCurrent() {
  const readAt = statSync(STAMP, { throwIfNoEntry: false })?.mtimeMs
  if (readAt === undefined) return false
  const { files, folders } = inputs()
  // Unlike the modification time, the change time cannot be set back by a copy or a move.
  const isUntouched = [...files, ...folders].every((path) => statSync(`${root}/${path}`).ctimeMs < readAt)
  return isUntouched || readFileSync(STAMP, 'utf8') === hashOfInputs()
}

module.exports = { hashOfInputs, isBundleCurrent, STAMP }
