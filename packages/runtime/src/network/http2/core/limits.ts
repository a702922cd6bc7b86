// The limits of one HTTP/2 connection. docs/reference/etcd.md states them for operators.
import { DEFAULT_WINDOW_BYTES } from './frames.ts'

/** The limits that depend on whether the peer has authenticated. */
export interface Allowance {
  /** A client queues further calls. Long-lived streams of an authenticated peer raise this limit. */
  readonly maxStreams: number
  /** The flow-control windows, which bound the request bytes that the server has not consumed yet. */
  readonly streamWindowBytes: number
  readonly connectionWindowBytes: number
  /**
   * The largest burst of overhead, in frames. Overhead is a frame that advances no request: PING, PRIORITY,
   * WINDOW_UPDATE, RST_STREAM, an empty DATA frame, a frame of an unknown type, or one that causes a stream error.
   */
  readonly maxOverhead: number
  /** The limit for acknowledgements, resets and window updates that wait for a peer that does not read. */
  readonly maxUnsentControlBytes: number
  /**
   * A compressed header block above this size ends the connection. Up to this size, headers above MAX_HEADER_BYTES end
   * only their own request, and not those of a proxy's other callers.
   */
  readonly maxHeaderBlockBytes: number
}

export const ANONYMOUS: Allowance = {
  maxStreams: 128,
  streamWindowBytes: DEFAULT_WINDOW_BYTES,
  connectionWindowBytes: DEFAULT_WINDOW_BYTES,
  maxOverhead: 1_000,
  maxUnsentControlBytes: 32 * 1024,
  maxHeaderBlockBytes: 16 * 1024,
}

export const AUTHENTICATED: Allowance = {
  maxStreams: 4_096,
  streamWindowBytes: 256 * 1024,
  connectionWindowBytes: 4 * 1024 * 1024,
  maxOverhead: 20_000,
  maxUnsentControlBytes: 512 * 1024,
  maxHeaderBlockBytes: 128 * 1024,
}

/** The limit of streams grows in steps of this many long-lived ones. */
export const STREAMS_STEP = 1_024

/** The overhead that a peer may add per second, beyond its burst. */
export const OVERHEAD_PER_SECOND = 200
/** A client may answer each frame of a response with two window updates, a ping and a reset. */
export const OVERHEAD_PER_SENT_FRAME = 4
/** A SETTINGS frame counts as this many frames, because it may visit every stream. */
export const OVERHEAD_OF_SETTINGS = 50
export const MAX_SETTINGS_PER_FRAME = 32

/** The limit for the headers of a request, as RFC 9113 counts them after decompression. */
export const MAX_HEADER_BYTES = 16 * 1024
export const MAX_CONTINUATION_FRAMES = 8

/** The server sends a PING after this long without a byte from the peer, in ms. */
export const PING_AFTER_MS = 15_000
/** The connection is closed if the peer then stays silent for this long, in ms. */
export const PING_TIMEOUT_MS = 20_000
/** The longest wait between the two GOAWAY frames of a graceful shutdown, in ms. */
export const GOAWAY_ROUND_TRIP_MS = 1_000
