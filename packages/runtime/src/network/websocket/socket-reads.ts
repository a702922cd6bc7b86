// Lets all sockets of the process read into one buffer (see frame-reader.ts). Node would allocate
// 64 KiB for every read.
import type { Socket } from 'node:net'
import { FrameReader } from './frame-reader.ts'
import { PacedReads } from '../../process/time/paced-reads.ts'
import { plain } from '../../process/node-bytes.ts'

const READ_BYTES = 256 * 1024
let shared: Buffer | undefined

/**
 * From now on, passes the frames of `socket` to `onFrame`. ws must have just finished the socket's handshake. Each
 * frame is valid only during the call. `masked` is whether the other end must mask its frames.
 */
export function takeReads(
  socket: Socket,
  masked: boolean,
  onFrame: (frame: Uint8Array) => void,
  onRead?: (isPartial: boolean) => void,
): { reader: FrameReader; paced: PacedReads } {
  const ofWs = socket.listeners('data').at(-1) as (chunk: Buffer) => void
  // Handles the bytes that arrived with the handshake, and all bytes if the buffer cannot be shared.
  const onData = (chunk: Buffer): void => paced.push(plain(chunk))
  let isGivenUp = false
  const reader = new FrameReader(masked, onFrame, (bytes) => {
    // From now on, the library ws reads the socket again, until a close frame or an error ends the connection.
    if (!isGivenUp) socket.off('data', onData).on('data', ofWs)
    isGivenUp = true
    socket.emit('data', Buffer.from(bytes.buffer))
  })
  const paced = new PacedReads(socket, (bytes, mayGoOn) => {
    const left = reader.push(bytes, mayGoOn)
    onRead?.(reader.isPartial)
    return left
  })
  socket.off('data', ofWs).on('data', onData)
  // Without the shared buffer, ws may come to read the socket itself, and would overtake input that waits.
  paced.isExempt = !shareBuffer(socket, (bytes) => paced.push(bytes))
  return { reader, paced }
}

/** The bytes that have arrived on the TCP connection. TLS passes nothing on until a record of 16 KiB is complete. */
export function arrivedBytes(socket: Socket): number {
  const { _handle: handle } = socket as { _handle?: { _parent?: { bytesRead?: number } } | null }
  const { _parent: tcp } = handle ?? {}
  return tcp?.bytesRead ?? socket.bytesRead
}

interface UserBufferHandle {
  useUserBuffer?(buffer: Uint8Array): void
}

/**
 * Applies Node's `onread` option to an existing socket, because an accepted socket cannot be given options. If this
 * version of Node stores the option differently, the function returns false and reads still arrive as events.
 */
export function shareBuffer(socket: Socket, push: (bytes: Uint8Array) => void): boolean {
  const handle = (socket as unknown as { _handle?: UserBufferHandle | null })._handle
  const symbols = Object.getOwnPropertySymbols(socket)
  const buffer = symbols.find((each) => each.description === 'kBuffer')
  const callback = symbols.find((each) => each.description === 'kBufferCb')
  if (buffer === undefined || callback === undefined || typeof handle?.useUserBuffer !== 'function') return false
  shared ??= Buffer.allocUnsafeSlow(READ_BYTES)
  const bytes = new Uint8Array(shared.buffer)
  const slots = socket as unknown as Record<symbol, unknown>
  slots[buffer] = shared
  slots[callback] = (length: number): true => {
    push(bytes.subarray(0, length))
    return true
  }
  handle.useUserBuffer(shared)
  return true
}
