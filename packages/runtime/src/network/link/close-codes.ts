// The close codes (RFC 6455, 7.4.1) and close reasons of a WebSocket.
export const CLOSE_NORMAL = 1000
export const CLOSE_GOING_AWAY = 1001
export const CLOSE_MALFORMED = 1002
export const CLOSE_NOT_BINARY = 1003
export const CLOSE_POLICY = 1008
export const CLOSE_TOO_BIG = 1009
export const CLOSE_TOO_SLOW = 1013

/** The maximum length of the reason in a close frame, in bytes. */
const MAX_REASON_BYTES = 123

/** Truncates a reason to fit into a close frame. */
export function shortReason(reason: string): string {
  // `encodeInto` never splits a character.
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(MAX_REASON_BYTES))
  return reason.slice(0, read)
}
