// Runs `coppice server replica` on a disk on which every read of a value file takes 20 ms, and a read in the background
// as much for each 4 KiB. Reading neighbors together therefore does not shorten a scan.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { COMMAND } from '../../kit/command.mjs'

const READ_MS = 20
const { readSync } = fs
const { open } = fs.promises
const slow = new Set()

fs.promises.open = async (path, ...rest) => {
  const handle = await open(path, ...rest)
  if (!String(path).endsWith('.values')) return handle
  const read = handle.read.bind(handle)
  slow.add(handle)
  return Object.assign(handle, {
    read: (...args) => sleep(READ_MS * Math.ceil(args[2] / 4_096)).then(() => read(...args)),
  })
}
fs.readSync = (fd, ...rest) => {
  if ([...slow].some((handle) => handle.fd === fd))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, READ_MS)
  return readSync(fd, ...rest)
}
syncBuiltinESMExports()
process.argv.splice(1, 1, COMMAND, 'server', 'replica')
await import(pathToFileURL(COMMAND))
