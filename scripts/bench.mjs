// `npm run bench:NAME` runs the setup, and then the program in bench/src/NAME: the built main.ts, or main.mjs. Further
// arguments are passed on. The opening comment of a main.mjs is its --help.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root, setup } from './setup.mjs'

const [, script, name, ...args] = process.argv
const plain = join(root, 'bench', 'src', name, 'main.mjs')
if (existsSync(plain) && args.some((arg) => arg === '--help' || arg === '-h')) {
  const [head] = /(^\/\/.*\n)+/m.exec(readFileSync(plain, 'utf8'))
  process.stdout.write(head.replace(/^\/\/ ?/gm, ''))
  process.exit()
}
try {
  await setup()
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exit(1)
}
const built = join(root, 'bench', 'dist', name, 'main.js')
process.argv = [process.execPath, script, ...args]
await import(pathToFileURL(existsSync(built) ? built : plain).href)
