// All limits of the system (PROTOCOL 4–7).

const KiB = 1024
const MiB = 1024 * KiB

/**
 * The base version of the wire protocol, which all peers support. Every handshake offers this version first, because
 * released peers reject a handshake with any other base version.
 */
export const PROTOCOL_VERSION = 3
/**
 * The highest wire version that this release supports, sent in an additional field of the handshake. since.ts lists
 * what each version added.
 * @internal
 */
export const NEWEST_PROTOCOL = 13
/** @internal The first wire version whose peers know that a group may switch its state machine version. */
export const VERSIONS_PROTOCOL = 4
/** @internal The first wire version whose servers can host several groups and multiplex them over one link. */
export const GROUPS_PROTOCOL = 7
/**
 * The first wire version in which servers send a machine-readable code wherever a client must decide how to react.
 * Earlier versions send only a text message.
 * @internal
 */
export const CODES_PROTOCOL = 8
/** @internal The first wire version whose config servers store an operator's bounds for the failure timeout. */
export const TIMEOUTS_PROTOCOL = 9
/** @internal The first wire version in which the receiver of a slow message tells the sender that it is arriving. */
export const PROGRESS_PROTOCOL = 10
/** @internal While a message is arriving, its link reports progress at this interval, in ms (R6). */
export const PROGRESS_MS = 100
/** @internal The first wire version whose replicas fetch the older history after they have joined. */
export const BACKFILL_PROTOCOL = 10
/** @internal The first wire version in which an idle link between a client and a server is pinged only rarely. */
export const QUIET_LINKS_PROTOCOL = 10
/** @internal The first wire version in which a member forwards renewals and tells its clients of new epochs. */
export const FORWARDING_PROTOCOL = 11
/** @internal The first protocol version whose config servers store the size of the cluster. */
export const SIZE_PROTOCOL = 12
/** @internal The first wire version whose clients understand the reply to a put on a mergeable key. */
export const MERGES_PROTOCOL = 5

/** @internal The maximum number of groups in a cluster. Removed groups count, because their names are never reused. */
export const MAX_GROUPS = 1_024
/**
 * The maximum number of servers that a replica probes at a time: the members, and the servers on probation.
 * @internal
 */
export const MAX_PROBED = 32
/** @internal The maximum number of members in a configuration. */
export const MAX_MEMBERS = 15
/** @internal The longest zone name, in characters. */
export const MAX_ZONE_CHARS = 64

/** @internal The maximum number of key prefixes to which one access token can be restricted. */
export const MAX_TOKEN_PREFIXES = 64
/** @internal The maximum number of tokens in a group, including revoked ones that are still remembered. */
export const MAX_TOKENS = 10_000
/**
 * The maximum total length of the key prefixes of all access tokens of a group, in characters. This limit keeps the
 * list of tokens small enough for one message.
 * @internal
 */
export const MAX_TOKEN_PREFIX_CHARS = 4 * MiB

/** @internal Largest key of the key-value store, in bytes. */
export const MAX_KEY_BYTES = KiB
/** Largest value of the key-value store, in bytes. */
export const MAX_VALUE_BYTES = 16 * MiB
/** @internal Longest ttl of a key, a session or an idempotency key, ms: ten years. */
export const MAX_TTL_MS = 10 * 365 * 24 * 3_600_000
/** @internal The maximum number of concurrent sessions in a key-value store. */
export const MAX_SESSIONS = 100_000
/** @internal The maximum number of keys bound to one session. The keys expire together, in one log entry. */
export const MAX_SESSION_KEYS = 4_096
/** @internal The maximum number of sessions that one operation keeps alive. */
export const MAX_KEPT_ALIVE = 1_024
/** @internal The longest session name, in bytes. */
export const MAX_SESSION_NAME_BYTES = 128
/** @internal The longest idempotency key, in bytes. */
export const MAX_IDEMPOTENCY_KEY_BYTES = 128
/** @internal The maximum number of idempotency keys that a key-value store remembers at one time. */
export const MAX_IDEMPOTENCY_KEYS = 1_000_000
/**
 * The maximum total size, in bytes, of the idempotency keys and their replies that a key-value store remembers at one
 * time.
 * @internal
 */
export const MAX_IDEMPOTENCY_BYTES = 256 * MiB
/**
 * Largest stored text of a mergeable value, in bytes. It was 1 MiB before vkv/7.
 * @alias
 * @internal
 */
export const MAX_MERGED_BYTES = MAX_VALUE_BYTES
/** @internal The maximum number of values that one operation merges. */
export const MAX_MERGES = 256
/** @internal Largest merge operation, in bytes: one value and its ancestor. It was 4 MiB before vkv/7. */
export const MAX_MERGE_BYTES = 2 * MAX_MERGED_BYTES + 32 * KiB
/**
 * The maximum number of older versions that are kept of a short mergeable value. A merge uses such a version as the
 * common ancestor.
 * @internal
 */
export const KEPT_VERSIONS = 16
/**
 * An older version of a short mergeable value is dropped this many log entries after a newer version replaced it.
 * @internal
 */
export const KEPT_ENTRIES = 10_000
/** @internal Largest encoded operation or query: one value, one expected value, one key and their headers. */
export const MAX_OPERATION_BYTES = 2 * MAX_VALUE_BYTES + 64 * KiB
/** @internal Largest message a connection assembles from its fragments. */
export const MAX_MESSAGE_BYTES = MAX_OPERATION_BYTES + 64 * KiB
/**
 * A message larger than this many bytes is split into fragments of this size, which are interleaved with other messages
 * (rule R6).
 * @internal
 */
export const FRAGMENT_BYTES = 128 * KiB
/**
 * Largest WebSocket frame a receiver accepts: one fragment or one whole small message, with
 * headers.
 * @internal
 */
export const MAX_FRAME_BYTES = FRAGMENT_BYTES + KiB
/**
 * The number of bytes that a connection may have queued on its socket before fragments of large messages must wait.
 * @internal
 */
export const BULK_WINDOW_BYTES = 4 * FRAGMENT_BYTES
/**
 * The maximum size of one connection's send queue, in bytes. A connection that exceeds it is closed because it is too
 * slow.
 * @internal
 */
export const MAX_SEND_QUEUE_BYTES = 256 * MiB

/**
 * The lowest assumed throughput of a healthy link or disk, in bytes per ms. The timeout of a large operation is
 * extended by the time that its bytes take at this rate.
 * @internal
 */
export const SLOWEST_BYTES_PER_MS = (4 * MiB) / 1_000

/**
 * The lowest assumed rate at which a replica loads a snapshot, in bytes per ms. The replica sends no messages while it
 * loads.
 * @internal
 */
export const LOADED_BYTES_PER_MS = (16 * MiB) / 1_000
/**
 * A learner is close enough to join if it completes a catch-up round within this many ms. The value allows for a few
 * retransmissions and for the delay of its progress report.
 * @internal
 */
export const SHORT_ROUND_MS = 300

/**
 * The maximum number of operations that a primary has in flight (admitted but not yet committed). Further operations
 * are rejected as overloaded.
 * @internal
 */
export const MAX_UNCOMMITTED_OPERATIONS = 65_536
/**
 * The maximum total size of the uncommitted operations at a primary, in bytes. A larger operation is admitted only when
 * no other is in flight.
 * @internal
 */
export const MAX_UNCOMMITTED_BYTES = 64 * MiB
/**
 * A log record (a batch of entries) is closed when its operations reach this many bytes. A larger operation gets a
 * record of its own.
 * @internal
 */
export const MAX_RECORD_BYTES = MiB
/** @internal The maximum number of entries in one record. */
export const MAX_RECORD_ENTRIES = 8_192
/**
 * The maximum total size of the out-of-order records that a backup buffers, in bytes. The backup drops any further
 * records, and the primary retransmits them.
 * @internal
 */
export const MAX_OUT_OF_ORDER_BYTES = 128 * MiB
/**
 * The maximum number of operations by which a record may be ahead of a backup's log and still be accepted. The limit
 * covers all operations that a primary may have in flight, plus one record by which the primary may exceed its own
 * limit.
 * @internal
 */
export const MAX_OUT_OF_ORDER_OPERATIONS = MAX_UNCOMMITTED_OPERATIONS + MAX_RECORD_ENTRIES

/**
 * The size W of a client session's request window. A request is rejected if its requestId ≥ firstIncomplete + W, where
 * firstIncomplete is the session's oldest incomplete request.
 * @internal
 */
export const CLERK_WINDOW = 4_096
/** @internal Replies above this size are not stored for de-duplication (PROTOCOL 6). */
export const MAX_STORED_REPLY_BYTES = 64 * KiB
/** @internal The maximum number of requests that a client sends in one message. */
export const MAX_RUN_REQUESTS = 1_024
/**
 * An operation above this size in bytes counts as large. The clerk waits longer before it retransmits a large
 * operation. If the operation is unordered, the clerk sends it on a separate session, so that it does not delay small
 * operations.
 * @internal
 */
export const BULK_OPERATION_BYTES = 64 * KiB

/** @internal The largest snapshot chunk, in bytes, unless a single value makes it longer. */
export const CHUNK_BYTES = 256 * KiB
/**
 * The size of a log chunk in a state transfer, in bytes. Only one chunk is in flight at a time, so it must be large
 * enough to justify a round trip.
 * @internal
 */
export const LOG_PIECE_BYTES = MiB
/**
 * The maximum number of snapshot bytes that the target of a transfer has requested but not yet received. It is large
 * enough to saturate a link with high latency (R6).
 * @internal
 */
export const TRANSFER_WINDOW_BYTES = 4 * MiB
/**
 * The receiver of a state transfer requests no more snapshot chunks while this many bytes are waiting to be written to
 * its disk. The limit bounds the delay that one disk commit of chunks causes for log writes.
 * @internal
 */
export const TRANSFER_WRITING_BYTES = 2 * MiB
/**
 * The number of bytes of log that are kept although the newest snapshot already covers them. A member that returns can
 * catch up from these entries.
 * @internal
 */
export const MIN_LOG_BYTES_KEPT = 64 * MiB
/** @internal A new snapshot is started after this many bytes have been appended to the log. */
export const SNAPSHOT_EVERY_BYTES = 128 * MiB
/**
 * A replica rejects writes that need space when the data directory's disk has fewer free bytes than this. The remaining
 * space is reserved for deletes, and for the snapshot that allows the log to be truncated.
 * @internal
 */
export const FREE_DISK_WATERMARK_BYTES = 256 * MiB
/**
 * Below this many bytes of free memory, a replica rejects writes that need space. See also FREE_MEMORY_PART.
 * @internal
 */
export const FREE_MEMORY_WATERMARK_BYTES = 256 * MiB
/**
 * The minimum free memory as a fraction of the server's memory limit. This fraction applies instead of
 * FREE_MEMORY_WATERMARK_BYTES if it yields fewer bytes.
 * @internal
 */
export const FREE_MEMORY_PART = 1 / 8

/**
 * The number of results of admin requests that the register stores, so that a retried request gets the same result.
 * @internal
 */
export const MAX_ADMIN_RESULTS = 64
/** @internal The maximum total size, in bytes, of the reads that wait for a commit at a replica. */
export const MAX_WAITING_READ_BYTES = 64 * MiB
/** @internal The maximum number of reads that wait for a commit at a replica. */
export const MAX_WAITING_READS = 65_536
/** @internal The maximum size of one page of the reply to a range query, in bytes. */
export const MAX_PAGE_BYTES = MiB

/** @internal The size of the recent changes that every replica keeps for watchers, whatever its history, in bytes. */
export const CHANGE_LOG_BYTES = 40 * MiB
/** @internal The default size of the earlier values of keys that a replica keeps in its journal on disk, in bytes. */
export const JOURNAL_HISTORY_BYTES = 512 * MiB
/**
 * The same for a group that uses the etcd API. A compaction shrinks the history back towards JOURNAL_HISTORY_BYTES.
 * @internal
 */
export const ETCD_JOURNAL_HISTORY_BYTES = 4_096 * MiB
/** @internal The size of the earlier values of keys in a backup file, and in a replica without a disk, in bytes. */
export const HISTORY_BYTES = 128 * MiB
/** @internal The same for a group that uses the etcd API. */
export const ETCD_HISTORY_BYTES = 512 * MiB
/**
 * The size in bytes of the history (the earlier values of keys) for a group that uses the etcd API but is configured to
 * keep no history. Such a group still needs a small history, because etcd watches are served from the history.
 * @internal
 */
export const MIN_ETCD_HISTORY_BYTES = 40 * MiB
/**
 * The maximum number of comparisons and steps in an etcd transaction, including those of nested transactions.
 * @internal
 */
export const MAX_ETCD_TXN_PARTS = 2_048
/** @internal The depth to which etcd transactions may be nested. */
export const MAX_ETCD_TXN_DEPTH = 128
/** @internal The longest TTL of an etcd lease, in seconds. It is the same as in etcd. */
export const MAX_ETCD_TTL_S = 9_000_000_000
/**
 * The maximum size of the keys and values in one reply to an etcd query, in bytes. The gateway reads larger ranges page
 * by page.
 * @internal
 */
export const MAX_ETCD_READ_BYTES = 4 * MiB
/**
 * The maximum size, in bytes, of the keys and values in the reply to an etcd transaction that contains writes.
 * @internal
 */
export const MAX_ETCD_WRITE_REPLY_BYTES = 24 * MiB
/**
 * The target size of a page of etcd watch events, in bytes. The event that takes the page above this size is the page's
 * last event.
 * @internal
 */
export const MAX_ETCD_EVENT_PAGE_BYTES = 256 * KiB
/**
 * The size of one block of the journal, in bytes. A change above FRAGMENT_BYTES has a block of its own.
 * @internal
 */
export const CHANGE_CHUNK_BYTES = 256 * KiB
/**
 * The number of recent entries whose hashes the members compared before release 0.5.0.
 * @internal
 */
export const DEEDS_KEPT = 16_384
/**
 * The number of log entries whose effect hashes are combined into one checksum, which members compare to detect
 * divergence.
 * @internal
 */
export const DEED_BLOCK = 256
/**
 * The maximum number of checksums of entry effects in one message. If a group writes more entries than these checksums
 * cover, only the newest entries are compared.
 * @internal
 */
export const MAX_DEED_BLOCKS = 32

/** @internal The maximum size in bytes of a change's topic, which is the name by which watchers select the change. */
export const MAX_TOPIC_BYTES = 4 * KiB
/** @internal The maximum number of watches on one connection. */
export const MAX_WATCHES_PER_CONNECTION = 10_000
/** @internal The maximum number of watches on all connections of a replica. */
export const MAX_WATCHES = 100_000
/** @internal The default flow control window of a watch, in bytes. A larger change is sent alone. */
export const WATCH_WINDOW_BYTES = MiB
/** @internal The largest flow control window that a replica grants to a watch, in bytes. */
export const MAX_WATCH_WINDOW_BYTES = 16 * MiB
/** @internal Changes to one watcher are sent in messages of about this size. */
export const WATCH_BATCH_BYTES = 64 * KiB
/**
 * The maximum number of bytes of a watch that a client consumes before it reports them to the replica. The report
 * (credit) allows the replica to send that many more bytes.
 * @internal
 */
export const WATCH_CREDIT_BYTES = 32 * KiB
/**
 * A limit on the total bytes in flight from a replica to all its watchers. Above this limit, each watcher may have at
 * most WATCH_CREDIT_BYTES plus one message in flight.
 * @internal
 */
export const MAX_WATCH_BYTES_UNDER_WAY = 64 * MiB

/**
 * The interval between the ticks by which a state machine detects an outage, in ms (PROTOCOL 6, G4). It is part of
 * vkv/9, and must not change.
 * @internal
 */
export const OUTAGE_CHECK_MS = 500

/**
 * A replica dials the servers on other hosts at this interval, in ms, and waits DIAL_TIMEOUT_MS for each. After a
 * failure it dials again sooner. The config leader believes a report of failures for DIAL_FAILURES_VALID_MS.
 * @internal
 */
export const DIAL_CHECK_MS = 10_000
/** @internal */
export const DIAL_AGAIN_MS = 2_000
/** @internal */
export const DIAL_TIMEOUT_MS = 2_000
/** @internal */
export const DIAL_FAILURES_VALID_MS = 3 * (DIAL_AGAIN_MS + DIAL_TIMEOUT_MS)
