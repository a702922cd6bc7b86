// Why a WebSocket is closed: a number (RFC 6455, 7.4.1), and words.
export const CLOSE_NORMAL = 1000
export const CLOSE_GOING_AWAY = 1001
export const CLOSE_MALFORMED = 1002
export const CLOSE_NOT_BINARY = 1003
export const CLOSE_POLICY = 1008
export const CLOSE_TOO_BIG = 1009
export const CLOSE_TOO_SLOW = 1013

/** A close frame has room for so many bytes of reason. */
const MAX_REASON_BYTES = 123

/** As much of a reason as there is room for. */
export function shortReason(reason: string): string {
  // Characters are taken whole.
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(MAX_REASON_BYTES))
  return reason.slice(0, read)
}
