// The coppice command, on a disk that reports ample space while a file "ample" exists beside the data directory. The
// server then meets a full disk as it does between two measurements.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { COMMAND } from '../../kit/command.mjs'

const flag = join(process.argv[process.argv.indexOf('--data') + 1], '../ample')
const { statfs } = fs.promises
fs.promises.statfs = async (path) => {
  const found = await statfs(path)
  return fs.existsSync(flag) ? { ...found, bavail: 2 ** 20 } : found
}
syncBuiltinESMExports()
await import(pathToFileURL((process.argv[1] = COMMAND)).href)
