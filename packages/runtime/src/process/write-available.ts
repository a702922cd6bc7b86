// Writes to stdout or stderr without waiting for the reader.
import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs'

/**
 * Writes as much as a pipe, socket or terminal takes without waiting, and returns the number of bytes. The blocking
 * mode is set for each write, because processes that share the descriptor change it when they start and exit.
 * `keepsBlocking` is for a descriptor that is shared with a user's program, which may not expect EAGAIN.
 */
export function writeAvailable(fd: 1 | 2, bytes: Uint8Array, keepsBlocking = false): number {
  try {
    const canReopen = keepsBlocking && process.platform === 'linux' && fstatSync(fd).isFIFO()
    return (canReopen ? writeReopened(fd, bytes) : undefined) ?? writeShared(fd, bytes, keepsBlocking)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 0
    throw error
  }
}

/**
 * A pipe that is opened again has a mode of its own. Returns undefined if the pipe belongs to another user, as it does
 * under `sudo -u`, because only its owner can open it.
 */
function writeReopened(fd: 1 | 2, bytes: Uint8Array): number | undefined {
  let own: number
  try {
    own = openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return undefined
    throw error
  }
  try {
    return writeSync(own, bytes)
  } finally {
    closeSync(own)
  }
}

function writeShared(fd: 1 | 2, bytes: Uint8Array, keepsBlocking: boolean): number {
  const stream = fd === 1 ? process.stdout : process.stderr
  const handle = (stream as { _handle?: { setBlocking?(isBlocking: boolean): void } })._handle
  handle?.setBlocking?.(false)
  try {
    return writeSync(fd, bytes)
  } finally {
    // Node and the user's shell expect a blocking terminal.
    if (keepsBlocking || stream.isTTY) handle?.setBlocking?.(true)
  }
}
