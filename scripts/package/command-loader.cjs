#!/usr/bin/env node
// Starts the bundled coppice command. V8's compiled code is cached beside the bundle after the first successful run of
// each command, as Python does with __pycache__. Where that directory is read-only, the bundle is compiled every time.
const { mkdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs')
const { createRequire } = require('node:module')
const { dirname, join } = require('node:path')
const { pathToFileURL } = require('node:url')
const { Script } = require('node:vm')

/** Node's exit code for a program that still waits for a promise when nothing is left to settle it. */
const EXIT_UNSETTLED = 13

const bundle = join(__dirname, '..', 'bundle', 'main.cjs')
const entry = {}
compile().runInThisContext()(entry, createRequire(bundle), (name) => import(name), pathToFileURL(bundle).href)
const reportUnsettled = () => (process.exitCode ??= EXIT_UNSETTLED)
process.once('beforeExit', reportUnsettled)
void entry.exports.runProcess().then(() => process.off('beforeExit', reportUnsettled))

function compile() {
  // The bundle is ASCII, and its first line is a comment with its hash. V8 checks only the length of the source.
  const source = readFileSync(bundle, 'latin1')
  const command = commandIn(process.argv.slice(2))
  if (command === undefined) return new Script(source, { filename: bundle })
  const name = [command, source.slice(3, source.indexOf('\n')), process.versions.v8, process.arch].join('-')
  const file = join(dirname(bundle), 'cache', name)
  const script = new Script(source, { filename: bundle, cachedData: withoutFileErrors(() => readFileSync(file)) })
  if (script.cachedDataRejected !== false)
    process.once('exit', (code) => code === 0 && withoutFileErrors(() => saveCache(script, file)))
  return script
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
  mkdirSync(dirname(file), { recursive: true })
  const temporary = `${file}.${process.pid}`
  writeFileSync(temporary, script.createCachedData(), { flush: true })
  renameSync(temporary, file)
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
