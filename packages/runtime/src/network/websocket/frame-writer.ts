// Writes whole binary frames directly to a socket after the library ws has completed the handshake. A small frame is one
// buffer, which Node writes with less work than a header and a payload.
import type { Socket } from 'node:net'
import { applyMask } from './mask.ts'

// The fields of a frame's header (RFC 6455, 5.2).
export const BINARY_WHOLE = 0x82
export const MASKED = 0x80
export const LENGTH_16 = 126
export const LENGTH_64 = 127
export const MASK_BYTES = 4

/** A payload up to this size is copied behind its header. A larger one is written from where it is, unless it must be masked. */
const COPIED_BYTES = 1024

/**
 * Writes one frame, and calls `sent` when the kernel has accepted it. The end that dialed must pass a masking key. A key
 * of 0 leaves the payload as it is.
 */
export function writeFrame(socket: Socket, mask: number | undefined, payload: Uint8Array, sent?: () => void): void {
  const { length } = payload
  const isMasked = mask !== undefined
  const lengthBytes = length < LENGTH_16 ? 0 : length <= 0xffff ? 2 : 8
  const headBytes = 2 + lengthBytes + (isMasked ? MASK_BYTES : 0)
  const isCopied = length <= COPIED_BYTES || (isMasked && mask !== 0)
  const bytes = Buffer.allocUnsafe(headBytes + (isCopied ? length : 0))
  bytes[0] = BINARY_WHOLE
  bytes[1] = (isMasked ? MASKED : 0) | (lengthBytes === 0 ? length : lengthBytes === 2 ? LENGTH_16 : LENGTH_64)
  for (let at = 1 + lengthBytes, rest = length; at >= 2; at--, rest >>>= 8) bytes[at] = rest
  if (isMasked) bytes.writeInt32LE(mask, headBytes - MASK_BYTES)
  if (isCopied) {
    bytes.set(payload, headBytes)
    applyMask(bytes, headBytes, bytes.length, mask ?? 0)
    socket.write(bytes, sent)
    return
  }
  socket.cork()
  socket.write(bytes)
  socket.write(payload, sent)
  socket.uncork()
}
