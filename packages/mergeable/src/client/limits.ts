// The limits of working copies.

/** The longest stored text of a value, in characters. A store accepts 16 MiB, and a character takes at least one byte. */
export const MAX_VALUE_CHARS = 16 * 1024 * 1024
/** The maximum total number of characters that the unsent edits of one copy may change. */
export const MAX_UNSENT_CHARS = 4 * MAX_VALUE_CHARS
/** The number of edits that can be undone one by one. Older edits are combined into one step. */
export const MAX_UNDO_STEPS = 1_000
/** The maximum number of transactions that can wait for the store. */
export const MAX_PENDING_TXNS = 10_000
/**
 * The maximum number of runs of a transaction's function. The function runs again whenever one of its copies changed
 * while it was running.
 */
export const MAX_TXN_RUNS = 100
/** The maximum number of edits that a store merges in one request. */
export const MAX_EDITS_PER_REQUEST = 256
/** The maximum number of requests that one sync makes while other clients keep changing the store's value. */
export const MAX_ATTEMPTS = 8
/**
 * The number of recent versions whose history checksums a copy keeps. After a restore, the copy uses them to recognise
 * the version that the store has gone back to.
 */
export const MAX_STAMPS = 512
/**
 * How long an unanswered request may be retried, in ms. A store remembers the request's idempotency key for 24 hours;
 * the two hours of margin allow for clock skew and slow networks.
 */
export const RETRY_WINDOW_MS = 22 * 3_600_000
