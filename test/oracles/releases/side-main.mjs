// The process that runs programs on one release. Its argument is a directory from which `@coppice/*` resolves.
import './clock.mjs'
import { readFileSync, existsSync, realpathSync } from 'node:fs'
import { register } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { runProgram } from './run.mjs'

const WORKER_PROCESSES = 3

function entryOf(name) {
  const dir = join(process.argv[2], 'node_modules/@coppice', name)
  if (!existsSync(dir)) return undefined
  const { exports } = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'))
  return pathToFileURL(realpathSync(join(dir, exports['.'].default))).href
}

const sdk = { ...(await import(entryOf('embedded'))) }
const machine = entryOf('machine')
if (machine !== undefined) {
  sdk.machine = await import(machine)
  // The effect workers of a process share the state of this package, so each simulated process gets its own instance.
  register('./own-instance.mjs', import.meta.url)
  sdk.machineOfProcess = []
  for (let i = 0; i < WORKER_PROCESSES; i++) sdk.machineOfProcess.push(await import(`${machine}?instance=${i}`))
}

// Programs make mistakes on purpose, of which Coppice warns.
process.removeAllListeners('warning')
process.on('disconnect', () => process.exit())
process.on('message', async ({ program, schedule }) => process.send(await runProgram(sdk, program, schedule)))
process.send('ready')
