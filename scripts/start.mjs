// `npm start` runs the setup, and then `coppice dev --demo` from the sources. That runs in the same process, so that
// signals need no forwarding. Further arguments are passed on: npm start -- --data ./elsewhere
import { pathToFileURL } from 'node:url'
import { runIfMain, SOURCE_COMMAND } from './package/files.mjs'
import { setup } from './setup.mjs'

runIfMain(import.meta, async () => {
  await setup()
  process.argv = [process.execPath, SOURCE_COMMAND, 'dev', '--demo', ...process.argv.slice(2)]
  await import(pathToFileURL(SOURCE_COMMAND).href)
})
