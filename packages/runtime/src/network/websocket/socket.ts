// The WebSocket settings of both ends: limits, no compression, and close reasons.
import { MAX_FRAME_BYTES } from '@coppice/protocol'
import { WebSocket, type ClientOptions } from './ws.ts'
import { CLOSE_NORMAL, CLOSE_TOO_BIG, shortReason } from '../link/close-codes.ts'
import { lookup } from '../dns/lookup.ts'

/**
 * A WebSocket that adds a reason text when the library ws closes it with only a code. The library does that when it
 * rejects a received frame.
 */
export class CoppiceSocket extends WebSocket {
  override close(code?: number, reason?: string | Buffer): void {
    if (code === undefined) return super.close()
    super.close(code, shortReason(reason?.toString() ?? describeCloseCode(code)))
  }
}

function describeCloseCode(code: number): string {
  if (code === CLOSE_TOO_BIG) return `frame above the limit of ${MAX_FRAME_BYTES} bytes`
  return code === CLOSE_NORMAL ? '' : 'malformed WebSocket frame'
}

/** Receiver-side limits and costs, the same at both ends. */
export const SOCKET_LIMITS = {
  perMessageDeflate: false,
  maxPayload: MAX_FRAME_BYTES,
  // Handle all frames of one socket read in the same event loop turn, so that their requests go into the same batch.
  allowSynchronousEvents: true,
  // Text frames are always rejected, so there is no need to validate their UTF-8.
  skipUTF8Validation: true,
} as const

/** The link limits the time for the handshake. The library's own timeout would count the stalls of this process too. */
export const CLIENT_OPTIONS: ClientOptions = {
  ...SOCKET_LIMITS,
  ...{ lookup },
}
