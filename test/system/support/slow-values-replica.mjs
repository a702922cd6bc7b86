// Runs `coppice server replica` on a disk on which every read of a value file takes 20 ms, and a read in the background
// as much for each 4 KiB. Reading neighbors together therefore does not shorten a scan.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { pathToFileURL } from 'node:url'
import { COMMAND } from '../../kit/command.mjs'

const READ_MS = 20
const { read, readSync } = fs
const isSlow = (fd) => fs.readlinkSync(`/proc/self/fd/${fd}`).includes('.values')

fs.read = (fd, ...rest) => {
  if (isSlow(fd)) setTimeout(read, READ_MS * Math.ceil(rest[2] / 4_096), fd, ...rest)
  else read(fd, ...rest)
}
fs.readSync = (fd, ...rest) => {
  if (isSlow(fd)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, READ_MS)
  return readSync(fd, ...rest)
}
syncBuiltinESMExports()
process.argv.splice(1, 1, COMMAND, 'server', 'replica')
await import(pathToFileURL(COMMAND))
