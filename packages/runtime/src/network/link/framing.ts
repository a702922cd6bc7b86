// Transport frames: the content of one WebSocket frame (rule R6). A first byte below 0xf0 is the kind of a whole small
// message, so the common case needs no header and no copy. The other first bytes are:
//
//   0xf0 hello, 0xf1 refused   JSON: the sender's identity, or why the other end is refused
//   0xf2 ping                  the sender's cluster id, UTF-8
//   0xf3 to 0xf5               fragments of a large message (protocol/src/transport/fragments.ts)
//   0xf6 progress              no content: a message of the other end is under way
//   0xf7 interval              one byte: the seconds between a server's pings to a watcher
import { DEFAULT_FRAMING, type Framing } from '@coppice/protocol'
import { uninitialized } from '../../process/node-bytes.ts'

export const FRAME_HELLO = 0xf0
export const FRAME_REFUSED = 0xf1
export const FRAME_PING = 0xf2
export const FRAME_PROGRESS = 0xf6
export const FRAME_INTERVAL = 0xf7
/** The lowest first byte of a transport frame. All message kinds of the codec are below this value. */
export const FIRST_TRANSPORT_KIND = 0xf0

/** The fragment and window sizes that are used in production. Buffers are allocated without being zeroed. */
export const FRAMING: Framing = { ...DEFAULT_FRAMING, allocate: uninitialized }

/** Returns a frame that consists of the byte `kind` followed by `body`. */
export function frameOf(kind: number, body: Uint8Array): Uint8Array {
  const frame = new Uint8Array(1 + body.length)
  frame[0] = kind
  frame.set(body, 1)
  return frame
}
