// Writes whole binary frames directly to a socket after the library ws has completed the handshake. A small frame is one
// buffer, which Node writes with less work than a header and a payload.
import type { Socket } from 'node:net'
import { MAX_FRAME_BYTES, writeU32 } from '@coppice/protocol'
import { giveBack, takeMemory } from './frame-memory.ts'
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
 * Writes one frame, whose payload consists of `parts`, and calls `sent` when the kernel has accepted it. The end that dialed
 * must pass a masking key. A key of 0 leaves the payload as it is.
 */
export function writeFrame(
  socket: Socket,
  mask: number | undefined,
  parts: readonly Uint8Array[],
  sent?: () => void,
): void {
  let length = 0
  for (const part of parts) length += part.length
  const isMasked = mask !== undefined
  const lengthBytes = length < LENGTH_16 ? 0 : length <= 0xffff ? 2 : 8
  const headBytes = 2 + lengthBytes + (isMasked ? MASK_BYTES : 0)
  const isCopied = length <= COPIED_BYTES || (isMasked && mask !== 0)
  const size = headBytes + (isCopied ? length : 0)
  // The send queue counts only the frame's bytes, so the frame must fill most of the memory that it holds.
  const isReused = size > MAX_FRAME_BYTES / 2 && size <= MAX_FRAME_BYTES
  const bytes = isReused ? takeMemory(size) : Buffer.allocUnsafe(size)
  bytes[0] = BINARY_WHOLE
  bytes[1] = (isMasked ? MASKED : 0) | (lengthBytes === 0 ? length : lengthBytes === 2 ? LENGTH_16 : LENGTH_64)
  for (let at = 1 + lengthBytes, rest = length; at >= 2; at--, rest >>>= 8) bytes[at] = rest
  if (isMasked) writeU32(bytes, headBytes - MASK_BYTES, mask)
  if (!isCopied) return writeUncopied(socket, [bytes, ...parts], sent)
  let at = headBytes
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
  }
  applyMask(bytes, headBytes, size, mask ?? 0)
  if (!isReused) return void socket.write(bytes, sent)
  socket.write(bytes, () => {
    giveBack(bytes)
    sent?.()
  })
}

function writeUncopied(socket: Socket, parts: readonly Uint8Array[], sent: (() => void) | undefined): void {
  socket.cork()
  parts.forEach((part, i) => socket.write(part, i === parts.length - 1 ? sent : undefined))
  socket.uncork()
}
