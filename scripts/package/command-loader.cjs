#!/usr/bin/env node
// Starts the bundled coppice command. V8's compiled code is cached beside the bundle after the first successful run of
// each command, as Python does with __pycache__. Where that directory is read-only, the user's cache directory has it.
const fs = require('node:fs')
const { createRequire } = require('node:module')
const { basename, dirname, isAbsolute, join } = require('node:path')
const { pathToFileURL } = require('node:url')
const { Script } = require('node:vm')

/** Node's exit code for a program that still waits for a promise when nothing is left to settle it. */
const EXIT_UNSETTLED = 13
const WRITABLE_BY_OTHERS = 0o022
/** In such a directory, as in /tmp, users can replace only their own entries. */
const STICKY = 0o1000

const bundle = join(__dirname, '..', 'bundle', 'main.cjs')
const entry = {}
compile().runInThisContext()(entry, createRequire(bundle), (name) => import(name), pathToFileURL(bundle).href)
const reportUnsettled = () => (process.exitCode ??= EXIT_UNSETTLED)
process.once('beforeExit', reportUnsettled)
void entry.exports.runProcess().then(() => process.off('beforeExit', reportUnsettled))

function compile() {
  // The bundle is ASCII, and its first line is a comment with its hash. V8 checks only the length of the source.
  const source = fs.readFileSync(bundle, 'latin1')
  const command = commandIn(process.argv.slice(2))
  if (command === undefined) return new Script(source, { filename: bundle })
  const name = `${command}.${[source.slice(3, source.indexOf('\n')), process.versions.v8, process.arch].join('-')}`
  const installed = join(dirname(bundle), 'cache')
  const ofUser = isWritable(installed) ? undefined : withoutFileErrors(userCacheDir)
  const read = (dir) => dir && withoutFileErrors(() => fs.readFileSync(join(dir, name)))
  const script = new Script(source, { filename: bundle, cachedData: read(ofUser) ?? read(installed) })
  const save = () => {
    saveCache(script, join(ofUser ?? installed, name))
    // Nothing else would remove the caches of earlier releases.
    for (const each of ofUser === undefined ? [] : fs.readdirSync(ofUser))
      if (each.startsWith(`${command}.`) && !each.startsWith(name)) fs.rmSync(join(ofUser, each), { force: true })
  }
  if (script.cachedDataRejected !== false) process.once('exit', (code) => code === 0 && withoutFileErrors(save))
  return script
}

function isWritable(dir) {
  const access = () => fs.accessSync(fs.existsSync(dir) ? dir : dirname(dir), fs.constants.W_OK) ?? true
  return withoutFileErrors(access) === true
}

/** Creates the directory if necessary. A cache is executable code, so there is none if another user could replace it. */
function userCacheDir() {
  if (process.geteuid === undefined) return undefined
  const { XDG_CACHE_HOME: given = '' } = process.env
  const base = isAbsolute(given) ? given : join(require('node:os').homedir(), '.cache')
  let dir = fs.realpathSync(dirname(base))
  for (const name of [basename(base), 'coppice']) {
    // Under sudo, the home directory may be that of another user, who must not find files of root there.
    if (!isProtected(dir)) return undefined
    if (!fs.existsSync(join(dir, name))) fs.mkdirSync(join(dir, name), 0o700)
    dir = fs.realpathSync(join(dir, name))
  }
  const { uid, mode } = fs.lstatSync(dir)
  return uid === process.geteuid() && (mode & WRITABLE_BY_OTHERS) === 0 && isProtected(dir) ? dir : undefined
}

/** Whether only this user and root can replace their entries in `dir`, and in each directory above it. */
function isProtected(dir) {
  const stats = fs.lstatSync(dir)
  const isOwned = stats.isDirectory() && (stats.uid === process.geteuid() || stats.uid === 0)
  const isClosed = (stats.mode & WRITABLE_BY_OTHERS) === 0 || (stats.mode & STICKY) !== 0
  return isOwned && isClosed && (dirname(dir) === dir || isProtected(dirname(dir)))
}

/** Each command has its own cache, with the functions that it ran. Help runs too few of them. */
function commandIn(args) {
  // Every global option takes a value.
  if (args[0]?.startsWith('-')) return commandIn(args.slice(args[0].includes('=') ? 1 : 2))
  const words = args.slice(0, args[0] === 'server' ? 2 : 1)
  if (!/^[a-z][a-z-]*$/.test(words.join('-')) || args.includes('--help') || args.includes('-h')) return undefined
  return words.join('-')
}

function saveCache(script, file) {
  fs.mkdirSync(dirname(file), { recursive: true, mode: 0o755 })
  const temporary = `${file}.${process.pid}`
  try {
    fs.writeFileSync(temporary, script.createCachedData(), { flush: true, mode: 0o644 })
    fs.renameSync(temporary, file)
  } finally {
    // A full disk leaves a part of it.
    fs.rmSync(temporary, { force: true })
  }
}

/** The cache is optional, so a file system error only leaves the command without it. */
function withoutFileErrors(work) {
  try {
    return work()
  } catch (error) {
    if (error.code === undefined) throw error
    return undefined
  }
}
