// The first byte of a message is its kind. Kinds 1–3 (requests, register and skip) are defined in record.ts, because
// these messages have the same layout on the wire as inside a log record. A layout never changes; a new layout gets a
// new kind.
export const KIND_CONTROL = 0
export const KIND_READS = 16
export const KIND_REPLIES = 17
export const KIND_REGISTERED = 18
export const KIND_REFUSED = 19
export const KIND_READ_REPLIES = 20
export const KIND_WATCH = 21
export const KIND_UNWATCH = 22
export const KIND_CREDIT = 23
export const KIND_CHANGES = 24
export const KIND_WATCH_END = 25
/** Requests of a client session whose requests must execute in order. The layout is that of RUN_REQUESTS. */
export const KIND_ORDERED_REQUESTS = 26
/** A watch whose changes are sent without their payloads. The layout is that of KIND_WATCH. */
export const KIND_TOPIC_WATCH = 27
/** A watch with a view: u32 n · view, followed by the layout of KIND_WATCH. */
export const KIND_VIEW_WATCH = 31
export const KIND_APPEND = 32
export const KIND_APPEND_ACK = 33
export const KIND_COMMIT = 34
export const KIND_PING = 35
export const KIND_PONG = 36
/** A commit message that also carries the log's time and a lower bound of true time. */
export const KIND_COMMIT_AT = 37
/** A clerk's message to the primary through another member, and the reply. */
export const KIND_FORWARD = 38
export const KIND_FORWARDED_REPLY = 39
export const KIND_LOG_CHUNK = 48
export const KIND_SNAPSHOT_CHUNK = 49
/** A snapshot chunk that also carries the group's state machine version. */
export const KIND_VERSIONED_SNAPSHOT_CHUNK = 50
