// Runs a script that exits when `coppice dev` does: node attached.js SCRIPT ARGUMENTS…
import { pathToFileURL } from 'node:url'

const [, , script, ...args] = process.argv
if (script === undefined || process.send === undefined)
  throw new Error('this program can be started only by "coppice dev"')
process.once('disconnect', () => process.exit(0))
// The IPC channel must not keep a finished script alive.
process.channel?.unref()
process.argv = [process.execPath, script, ...args]
await import(pathToFileURL(script).href)
