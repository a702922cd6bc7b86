// `npm start` runs the setup, and then `coppice dev --demo` in the same process, so that signals need no forwarding.
// Further arguments are passed on: npm start -- --data ./elsewhere
import { pathToFileURL } from 'node:url'
import { setup } from './setup.mjs'

let command
try {
  command = await setup()
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exit(1)
}
process.argv = [process.execPath, command, 'dev', '--demo', ...process.argv.slice(2)]
await import(pathToFileURL(command).href)
