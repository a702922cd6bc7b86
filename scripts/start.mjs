// `npm start` runs the setup, and then `coppice dev --demo` from the sources. That runs in the same process, so that
// signals need no forwarding. Further arguments are passed on: npm start -- --data ./elsewhere
import { pathToFileURL } from 'node:url'
import { runIfMain } from './package/files.mjs'
import { sourceCommand } from './setup.mjs'

runIfMain(import.meta, async () => {
  const command = await sourceCommand()
  process.argv = [process.execPath, command, 'dev', '--demo', ...process.argv.slice(2)]
  await import(pathToFileURL(command).href)
})
