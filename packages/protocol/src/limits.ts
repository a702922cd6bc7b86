// Every bound of the system, and the relations that must hold between them (PROTOCOL 4–7).

const KiB = 1024
const MiB = 1024 * KiB

/**
 * The base version of the wire protocol, which every handshake names first. Released peers reject any other, and all
 * peers support it.
 */
export const PROTOCOL_VERSION = 3
/**
 * The highest wire version that this release supports, sent in an additional field of the handshake. since.ts lists
 * what each version added.
 */
export const NEWEST_PROTOCOL = 8
/** The first wire version whose peers know that a group may switch its state machine version. */
export const VERSIONS_PROTOCOL = 4
/** The first wire version whose servers can host several groups and multiplex them over one link. */
export const GROUPS_PROTOCOL = 7
/** The first version whose servers send a code wherever a client has to make a decision. */
export const CODES_PROTOCOL = 8
/** The first wire version whose clients understand the reply to a put on a mergeable key. */
export const MERGES_PROTOCOL = 5

/** The most groups in a cluster. Removed groups count, because names are never reused. */
export const MAX_GROUPS = 1_024
/** The most members in a configuration. */
export const MAX_MEMBERS = 15
/** The longest zone name, in characters. */
export const MAX_ZONE_CHARS = 64

/** The most prefixes of one token. */
export const MAX_TOKEN_PREFIXES = 64
/** The most tokens in a group, including revoked ones that are still remembered. */
export const MAX_TOKENS = 10_000
/** The most characters in the prefixes of all tokens of a group, so that their list fits into one message. */
export const MAX_TOKEN_PREFIX_CHARS = 4 * MiB

/** Largest key of the key-value store, in bytes. */
export const MAX_KEY_BYTES = KiB
/** Largest value of the key-value store, in bytes. */
export const MAX_VALUE_BYTES = 16 * MiB
/** Longest ttl of a key, a session or an idempotency key, ms: ten years. */
export const MAX_TTL_MS = 10 * 365 * 24 * 3_600_000
/** The most concurrent sessions in a key-value store. */
export const MAX_SESSIONS = 100_000
/** The most keys bound to one session. They expire together, in one entry. */
export const MAX_SESSION_KEYS = 4_096
/** The most sessions that one operation keeps alive. */
export const MAX_KEPT_ALIVE = 1_024
/** The longest session name, in bytes. */
export const MAX_SESSION_NAME_BYTES = 128
/** The longest idempotency key, in bytes. */
export const MAX_IDEMPOTENCY_KEY_BYTES = 128
/** The most idempotency keys that a key-value store remembers at one time. */
export const MAX_IDEMPOTENCY_KEYS = 1_000_000
/** The most bytes of idempotency keys and their replies that a key-value store remembers at one time. */
export const MAX_IDEMPOTENCY_BYTES = 256 * MiB
/**
 * Largest stored text of a mergeable value, in bytes. It was 1 MiB before vkv/7.
 * @alias
 */
export const MAX_MERGED_BYTES = MAX_VALUE_BYTES
/** The most values that one operation merges. */
export const MAX_MERGES = 256
/** Largest merge operation, in bytes: one value and its ancestor. It was 4 MiB before vkv/7. */
export const MAX_MERGE_BYTES = 2 * MAX_MERGED_BYTES + 32 * KiB
/** The most older versions of a short mergeable value that are kept as ancestors. */
export const KEPT_VERSIONS = 16
/** An older version of a short value is dropped this many entries after it was replaced. */
export const KEPT_ENTRIES = 10_000
/** Largest encoded operation or query: one value, one expected value, one key and their headers. */
export const MAX_OPERATION_BYTES = 2 * MAX_VALUE_BYTES + 64 * KiB
/** Largest message a connection assembles from its fragments. */
export const MAX_MESSAGE_BYTES = MAX_OPERATION_BYTES + 64 * KiB
/**
 * A message above this is cut into fragments of this size, sent between other messages (rule R6).
 */
export const FRAGMENT_BYTES = 128 * KiB
/**
 * Largest WebSocket frame a receiver accepts: one fragment or one whole small message, with
 * headers.
 */
export const MAX_FRAME_BYTES = FRAGMENT_BYTES + KiB
/** Bytes a connection may have queued towards its socket before bulk fragments wait. */
export const BULK_WINDOW_BYTES = 4 * FRAGMENT_BYTES
/** Bytes of messages one connection may hold back before it is closed as too slow. */
export const MAX_SEND_QUEUE_BYTES = 256 * MiB

/**
 * The lowest assumed throughput of a healthy link or disk, in bytes per ms. Timeouts for large operations are extended
 * by it.
 */
export const SLOWEST_BYTES_PER_MS = (4 * MiB) / 1_000

/**
 * The lowest assumed rate at which a replica loads a snapshot, in bytes per ms. The replica sends nothing meanwhile.
 */
export const LOADED_BYTES_PER_MS = (16 * MiB) / 1_000

/**
 * Operations a primary keeps in flight (admitted, not yet committed) before it refuses more as
 * overloaded.
 */
export const MAX_UNCOMMITTED_OPERATIONS = 65_536
/** The most bytes of uncommitted operations at a primary. A larger operation is admitted alone. */
export const MAX_UNCOMMITTED_BYTES = 64 * MiB
/**
 * A record is closed when its operations reach this many bytes; a larger operation makes a record
 * of its own.
 */
export const MAX_RECORD_BYTES = MiB
/** The most entries in one record. */
export const MAX_RECORD_ENTRIES = 8_192
/** The most bytes of out-of-order records that a backup buffers. Any excess is dropped and retransmitted. */
export const MAX_OUT_OF_ORDER_BYTES = 128 * MiB
/**
 * The most operations beyond the end of its log that a backup accepts: all that a primary may have in flight, plus the
 * record that exceeds that limit.
 */
export const MAX_OUT_OF_ORDER_OPERATIONS = MAX_UNCOMMITTED_OPERATIONS + MAX_RECORD_ENTRIES

/** Window of a clerk: a requestId ≥ firstIncomplete + W is refused. */
export const CLERK_WINDOW = 4_096
/** Replies above this size are not stored for de-duplication (PROTOCOL 6). */
export const MAX_STORED_REPLY_BYTES = 64 * KiB
/** Requests one frame of a clerk may carry. */
export const MAX_RUN_REQUESTS = 1_024
/**
 * Operations above this size count as large: the clerk is slower to retransmit them, and an unordered
 * one travels on a session of its own, so that it delays no small one.
 */
export const BULK_OPERATION_BYTES = 64 * KiB

/** The largest snapshot chunk, in bytes, unless a single value makes it longer. */
export const CHUNK_BYTES = 256 * KiB
/**
 * The size of a log chunk in a transfer, in bytes. Only one is in flight at a time, so it must be worth a round trip.
 */
export const LOG_PIECE_BYTES = MiB
/**
 * The most snapshot bytes that a target has requested and not yet received. Enough to fill a link with high latency
 * (R6).
 */
export const TRANSFER_WINDOW_BYTES = 4 * MiB
/**
 * A target requests no more snapshot chunks while this many bytes wait for its disk. This bounds how long one commit
 * delays the log.
 */
export const TRANSFER_WRITING_BYTES = 2 * MiB
/** Bytes of log that are kept before the newest snapshot, so that returning members can catch up. */
export const MIN_LOG_BYTES_KEPT = 64 * MiB
/** Log bytes after which a new snapshot is begun. */
export const SNAPSHOT_EVERY_BYTES = 128 * MiB
/**
 * Below this many free bytes on the data directory's disk, a replica rejects writes that need space. The reserve is for
 * deletes, and for the snapshot that allows the log to be truncated.
 */
export const FREE_DISK_WATERMARK_BYTES = 256 * MiB
/** Below this many bytes of free memory, a replica rejects writes that need space. See also FREE_MEMORY_PART. */
export const FREE_MEMORY_WATERMARK_BYTES = 256 * MiB
/**
 * The memory watermark as a fraction of the server's limit. It applies if it is lower than FREE_MEMORY_WATERMARK_BYTES.
 */
export const FREE_MEMORY_PART = 1 / 8

/** Admin results the configuration remembers, so that a repeated request gets its answer again. */
export const MAX_ADMIN_RESULTS = 64
/** The most bytes of reads that a replica holds while they wait for a commit. */
export const MAX_WAITING_READ_BYTES = 64 * MiB
/** The most reads that a replica holds while they wait for a commit. */
export const MAX_WAITING_READS = 65_536
/** Bytes of one page of a range answer. */
export const MAX_PAGE_BYTES = MiB

/**
 * The memory for recent changes that are kept for watchers, in bytes. It is the same at all replicas, because the
 * change log is part of their state.
 */
export const CHANGE_LOG_BYTES = 40 * MiB
/** The memory in which a replica of the key-value store keeps earlier values of keys, in bytes. */
export const HISTORY_BYTES = 128 * MiB
/** The default history of a group that uses the etcd API. A compaction shrinks it back towards HISTORY_BYTES. */
export const ETCD_HISTORY_BYTES = 512 * MiB
/** The history of such a group if it is configured to keep none, because etcd watches are served from it. */
export const MIN_ETCD_HISTORY_BYTES = 40 * MiB
/** The comparisons and steps of an etcd transaction, including those of nested transactions. */
export const MAX_ETCD_TXN_PARTS = 2_048
/** The depth to which etcd transactions may be nested. */
export const MAX_ETCD_TXN_DEPTH = 128
/** The longest TTL of an etcd lease, in seconds. It is the same as in etcd. */
export const MAX_ETCD_TTL_S = 9_000_000_000
/** The keys and values in one reply to an etcd query. The gateway reads larger ranges page by page. */
export const MAX_ETCD_READ_BYTES = 4 * MiB
/** The keys and values in the reply to an etcd transaction that writes. */
export const MAX_ETCD_WRITE_REPLY_BYTES = 24 * MiB
/** A page of etcd watch events ends with the event that exceeds this size. */
export const MAX_ETCD_EVENT_PAGE_BYTES = 256 * KiB
/** The size of one chunk of the change log, in bytes. A change above FRAGMENT_BYTES has a chunk of its own. */
export const CHANGE_CHUNK_BYTES = 256 * KiB
/** The number of recent entries whose effects a state machine remembers as hashes, for members to compare. */
export const DEEDS_KEPT = 16_384
/** The number of entries that one checksum covers. */
export const DEED_BLOCK = 256
/** The most checksums in one message. If a group writes more, only the newest entries are compared. */
export const MAX_DEED_BLOCKS = 32

/** Largest topic of a change. */
export const MAX_TOPIC_BYTES = 4 * KiB
/** The most watches on one connection. */
export const MAX_WATCHES_PER_CONNECTION = 10_000
/** The most watches on all connections of a replica. */
export const MAX_WATCHES = 100_000
/** The default flow control window of a watch, in bytes. A larger change is sent alone. */
export const WATCH_WINDOW_BYTES = MiB
/** Largest window that a replica grants. */
export const MAX_WATCH_WINDOW_BYTES = 16 * MiB
/** Changes to one watcher are sent in messages of about this size. */
export const WATCH_BATCH_BYTES = 64 * KiB
/** The largest number of consumed bytes that a clerk accumulates before it returns them as credit. */
export const WATCH_CREDIT_BYTES = 32 * KiB
/**
 * Above this many bytes in flight to all watchers of a replica, each is limited to one portion of credit plus one
 * message.
 */
export const MAX_WATCH_BYTES_UNDER_WAY = 64 * MiB

/**
 * Throws when two bounds contradict each other; called once at load, so that a wrong edit cannot
 * run.
 */
function assertRelations(): void {
  const holds: [string, boolean][] = [
    ['a window admits at least 1,024 requests', CLERK_WINDOW >= 1_024],
    ['a run fits into the window', MAX_RUN_REQUESTS <= CLERK_WINDOW],
    ['a fragment fits into a frame', FRAGMENT_BYTES < MAX_FRAME_BYTES],
    ['an operation fits into a message', MAX_OPERATION_BYTES < MAX_MESSAGE_BYTES],
    ['a chunk fits into a message', CHUNK_BYTES < MAX_MESSAGE_BYTES],
    ['a piece of log fits into a message, whatever record ends it', LOG_PIECE_BYTES < MAX_MESSAGE_BYTES],
    ['a transfer keeps its link busy', TRANSFER_WINDOW_BYTES >= 4 * CHUNK_BYTES],
    ['what is asked for may wait for the disk', TRANSFER_WRITING_BYTES <= TRANSFER_WINDOW_BYTES],
    ['a record fits into the uncommitted window', MAX_RECORD_BYTES <= MAX_UNCOMMITTED_BYTES],
    ['a key is a topic', MAX_KEY_BYTES <= MAX_TOPIC_BYTES],
    [
      'the change log keeps what the largest entry changes',
      CHANGE_LOG_BYTES > MAX_OPERATION_BYTES + CHANGE_CHUNK_BYTES,
    ],
    ['a portion of credit is a part of the window', WATCH_CREDIT_BYTES * 4 <= WATCH_WINDOW_BYTES],
    ['a chunk of changes holds any small one', FRAGMENT_BYTES < CHANGE_CHUNK_BYTES],
    ['the out-of-order buffer holds a full window', MAX_OUT_OF_ORDER_BYTES >= MAX_UNCOMMITTED_BYTES],
  ]
  for (const [what, ok] of holds) if (!ok) throw new Error(`limits: ${what} does not hold`)
}
assertRelations()
