// `npm run bench` lists the benchmarks. `npm run bench -- NAME` builds the bundle, and runs the main.ts or main.mjs
// of bench/src/NAME. Further arguments are passed on. The opening comment of a main.mjs is its --help.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from '../scripts/build.mjs'

const SOURCES = join(import.meta.dirname, 'src')
const mainOf = (name) => ['main.ts', 'main.mjs'].map((file) => join(SOURCES, name, file)).find(existsSync)
const commentOf = (name) => /(^\/\/.*\n)+/m.exec(readFileSync(mainOf(name), 'utf8'))[0].replace(/^\/\/ ?/gm, '')
/** The first clause of the opening comment, after the command if that comes first. */
const summaryOf = (name) =>
  commentOf(name)
    .replace(/^npm run .*?:\s/, '')
    .split(/[.:]\s/)[0]
    .replaceAll('\n', ' ')
const isHelp = (arg) => arg === '--help' || arg === '-h'

const names = readdirSync(SOURCES).filter(mainOf)
const [, script, name, ...args] = process.argv
if (name === undefined || isHelp(name)) {
  const lines = names.map((each) => `  ${each.padEnd(10)}${summaryOf(each)}\n`)
  process.stdout.write(`Usage: npm run bench -- NAME [--help]\n\n${lines.join('')}`)
  process.exit()
}
if (!names.includes(name)) {
  process.stderr.write(`no benchmark ${name}; there are ${names.join(', ')}\n`)
  process.exit(2)
}
if (mainOf(name).endsWith('.mjs') && args.some(isHelp)) {
  process.stdout.write(commentOf(name))
  process.exit()
}
try {
  await build()
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exit(1)
}
process.argv = [process.execPath, script, ...args]
await import(pathToFileURL(mainOf(name)).href)
