// The tuning values of a replica's core, each with its reason. Limits that clients know too are in the protocol's
// limits.ts. Values that all members must agree on belong to a format, and stay with it.
import {
  assert,
  CHANGE_LOG_BYTES,
  CHUNK_BYTES,
  CLERK_WINDOW,
  FREE_DISK_WATERMARK_BYTES,
  MAX_MESSAGE_BYTES,
  MAX_RECORD_BYTES,
  MAX_UNCOMMITTED_BYTES,
  MAX_UNCOMMITTED_OPERATIONS,
  MAX_VALUE_BYTES,
} from '@coppice/protocol'

const MiB = 1024 * 1024

/** The measurements for the config leader (PROTOCOL 2.8). */
export const HEALTH = {
  /** Writes are steady if the log had this many in CURRENT_MS. */
  steadyWrites: 40,
  /** During steady writes, a backup is overdue when a record has waited this many ms for that backup alone. */
  backupOverdueMs: 125,
  /** A primary, or a core that waits for user code, is overdue after this silence, which is several heartbeats. */
  silentMs: 350,
  /** A resource is loaded if the replica's own work occupies it for this fraction of the time. */
  loadedPart: 0.25,
  /** A primary with this many uncommitted bytes, or with entries of this size, may fill its links by itself. */
  loadedBytes: 256 * 1024,
  largeEntryBytes: 8 * 1024,
} as const

assert(HEALTH.backupOverdueMs < HEALTH.silentMs, 'a backup, which is cheaper to replace, is missed first')

/** Copying the journal's blocks from other replicas (PROTOCOL 7). */
export const HISTORY = {
  /** The history that accompanies a snapshot, as a fraction of the watchers' share. Open watches resume within it. */
  joinPart: 1 / 8,
  /** Blocks are stored in spans of this fraction of the watchers' share. A span costs one file and one sync. */
  spanPart: 1 / 5,
  /** Blocks that are already on the disk are only read, and count for this fraction of their size (R11). */
  verifiedPart: 1 / 8,
  /** The copy begins this late, so that a new member first catches up with the log. */
  startMs: 400,
  /** A silent server is passed over after this time. It doubles whenever all servers were silent, up to the maximum. */
  retryMs: 400,
  maxRetryMs: 30_000,
  /** A reader waits this long for a block that only silent spares may have, which covers their restart. */
  patienceMs: 10_000,
  /** A server that is silent for this long does not count as responsive. Several are asked in this time. */
  responsiveMs: 1_500,
  /** The number of blocks that are fetched at once. Each has one chunk in flight. */
  maxFetches: 4,
  /** A copy remembers the addresses of this many replaced values, in about 100 bytes each. */
  maxNotedValues: 1_000_000,
} as const

assert(HISTORY.retryMs < HISTORY.patienceMs, 'a reader waits until several servers have been asked')
assert(HISTORY.maxFetches > 1, 'a reader does not wait behind the background copy')
assert(HISTORY.maxFetches * CHUNK_BYTES <= MiB, 'an append waits behind little history')

/** The messages of clients that wait (PROTOCOL 5 R9). */
export const INBOX = {
  /** The memory of all waiting messages. As much may wait as may be in flight. */
  maxBytes: MAX_UNCOMMITTED_BYTES,
  /** The memory of a message apart from its operations. */
  messageBytes: 256,
  /** No clerk has more requests in flight, and a retransmission takes time in proportion to its lane. */
  maxLaneMessages: CLERK_WINDOW,
  /** A write that has waited this long for the window is rejected at its turn, plus the time to send it again. */
  maxWaitMs: 1_000,
  resentBytesPerMs: (4 * MiB) / 1_000,
  /** The fewest requests that a lane may admit in one turn, because each turn costs a run in the log and a reply. */
  minQuantum: 8,
  /** The work of handling a message, apart from executing it. */
  messageWork: 16,
  bytesPerWork: 64,
  /** A read waits no longer for the next epoch, which may start without this server and without notice. */
  epochWaitMs: 250,
  /** The lease follows the activation immediately, unless its message is lost. */
  grantWaitMs: 10,
} as const

assert(INBOX.maxBytes >= MAX_MESSAGE_BYTES + INBOX.messageBytes, 'the largest message can wait')

/** The writes in flight at the primary (PROTOCOL 5 R6, R9). */
export const WINDOW = {
  /** The size in operations. It adapts, so that the window holds `workMs` of work. */
  min: 8,
  initial: 128,
  max: (3 / 4) * MAX_UNCOMMITTED_OPERATIONS,
  workMs: 40,
  /** The number of operations by which renewals may exceed the largest window. */
  renewalReserve: 8_192,
  /** Ordinary requests wait while this many bytes are uncommitted. The rest of the limit is left to renewals. */
  bytes: (3 / 4) * MAX_UNCOMMITTED_BYTES,
  /** Every later entry waits for a large record, so only one of the largest values is in flight, or several of 1 MiB. */
  largeBytes: MAX_VALUE_BYTES + 4 * MAX_RECORD_BYTES,
  /**
   * Once this many requests have an index, they are applied before further ones get theirs. Their cost is known only
   * then, and a renewal cannot overtake them. With fewer, the backups would wait for work.
   */
  maxUnapplied: 128,
  /** The same for their size, because a request of this size may be a transaction with thousands of steps. */
  maxUnappliedBytes: MiB / 4,
  /** Measurements of the cost of an operation lose half their weight in this time. */
  halfLifeMs: 200,
  /** Less processor time than this is too little to tell a cost. */
  minCpuMs: 10,
  /** A process that gets less of a processor than this waits for others, and not for its own work. */
  busyCpu: 0.25,
} as const

assert(WINDOW.min <= WINDOW.initial && WINDOW.initial <= WINDOW.max, 'a window begins within its bounds')
assert(WINDOW.max + WINDOW.renewalReserve < MAX_UNCOMMITTED_OPERATIONS, "the primary's own entries always have space")
assert(WINDOW.largeBytes < WINDOW.bytes, 'large requests leave space for small ones')
assert(WINDOW.workMs < INBOX.maxWaitMs, 'a write may wait for several windows')

/** The requests that a state machine in another process runs at once (PROTOCOL 5 R10). */
export const BATCH = {
  /** The processor time of a batch. Elapsed time would shrink the batches of a busy host, and add to its load. */
  ms: 25,
  /** The size after `forgetMs` without requests, because the workload may have changed. */
  initial: 16,
  forgetMs: 250,
  /** Bounds the time of a batch whose requests are much slower than those before them. */
  max: 256,
  /** So many commands cost about as much as the messages of one record. */
  worthyCommands: 24,
  /** The shortest delay of a timer. */
  pauseMs: 1,
} as const

assert(BATCH.worthyCommands <= BATCH.max && BATCH.max <= WINDOW.max, 'a full batch enters the log')

/** Records on their way to the backups (PROTOCOL 5 R1–R3). */
export const REPLICATION = {
  /**
   * Between near members, the next record keeps collecting operations while this many are uncommitted. This spreads
   * the cost of a record over more operations.
   */
  recordsInFlight: 2,
  /**
   * A record with fewer entries than this waits until all earlier records are committed. Sending such a small record
   * earlier would cost three disk writes and five wake-ups for very little work.
   */
  worthyEntries: 24,
  /** Bounds the records that pile up for a far backup that has stopped. */
  farRecordsInFlight: 512,
  /** A record of this size is sent without waiting. */
  fullRecordBytes: 128 * 1024,
  /** If a backup makes no progress for this many milliseconds, its missing records are retransmitted. */
  resendAfterMs: 200,
  /** A backup with long round trips gets up to this fraction of T_fail, because copies would fill a thin link. */
  maxResendPart: 0.7,
  /**
   * The assumed throughput of an uncongested link. Data in flight is not retransmitted before it could have arrived at
   * this rate.
   */
  resendBytesPerMs: 16 * 1024,
  /** Caps the exponential backoff of retransmissions, which keeps duplicates from saturating a slow link. */
  maxDoublings: 3,
  /** The bytes that are retransmitted to one backup at a time. */
  resendBytes: 4 * MiB,
  /** The heartbeat interval of an idle primary. */
  heartbeatMs: 75,
  /**
   * The heartbeat interval of a quiescent primary. The heartbeat is still needed to carry the log's time, and to accept
   * the log of a backup that has restarted.
   */
  quiescentHeartbeatMs: 2_000,
  /** The bytes in flight while large outcomes are sent, which may exceed what a connection can queue. */
  chainWindowBytes: 8 * MiB,
  /**
   * The maximum number of received ranges that one acknowledgement lists. The primary retransmits the entries above
   * those ranges.
   */
  maxReportedRanges: 64,
} as const

/** The estimate of the network's part in a commit (PROTOCOL 5 R12). */
export const DISTANCE = {
  /** From this part on, waiting for a commit costs more than larger records save. */
  farPart: 1 / 4,
  /** From this round trip on, members share their acknowledgements. */
  remoteMs: 5,
  /** The weight of one record in the moving average. */
  weight: 1 / 8,
  /** The fastest commit is remembered for one to two such periods, so that the estimate follows a change of the route. */
  periodMs: 500,
} as const

/** The primary's offer to share acknowledgements, and a backup's subscription to them (PROTOCOL 4 C3). */
export const SHARED_ACKS = { renewEveryMs: 1_000, subscriptionMs: 2_500 } as const

/** Long work (PROTOCOL 5 R10). */
export const SLICE = {
  /** The work of one slice, which takes about 4 ms. The driver runs up to four slices in one turn of the event loop. */
  work: 16_384,
  /** A replica that is further behind than this takes no more records until it has caught up. */
  maxBehindEntries: 16_384,
  maxBehindBytes: 16 * MiB,
  /** The same for 64 slices of work. All writes wait while a backup catches up, and one entry may have thousands of steps. */
  maxBehindWork: 64 * 16_384,
} as const

/** The primary's periodic work (PROTOCOL 6). */
export const UPKEEP = {
  /** The clients that hear of the next members in advance. A message to a whole fleet would stall the primary. */
  maxAnnounced: 256,
  /** The maximum number of clerks in one entry. */
  maxClerksInEntry: 8_192,
  /**
   * The minimum interval between two ticks. Data expires at most this late in log time, and no operation sees the data
   * after this delay.
   */
  tickMs: 10,
  /** The interval between two rounds of questions. A switch is not urgent. */
  askVersionsEveryMs: 1_000,
  /** The interval at which a new primary repeats the question to silent members, while its writes wait. */
  askVersionsAgainMs: 25,
  /** A larger message of renewals is a batch already, and does not wait for others. */
  maxRenewalBytes: 1_024,
  /** The interval at which the host is told to save the log's time. */
  saveEveryMs: 1_000,
  quiescentSaveEveryMs: 10_000,
} as const

/** Reads and their leases (PROTOCOL 3, 4). */
export const READS = {
  /** An answer that waits for the disk counts as at least this size, which limits the length of the disk's queue. */
  minColdBytes: 16 * 1024,
  /**
   * A clock jump of more than this many ms ends the lease. A smaller jump only shortens the lease, because a wall clock
   * can be adjusted slightly at any time.
   */
  jumpMs: 5,
  /** The maximum number of outstanding lease requests. At the limit, the oldest request is forgotten. */
  maxLeaseRequests: 16,
  /** The interval at which a short lease is renewed during steady writes. */
  steadyRenewMs: 66,
  /** A short lease survives a renewal that is this much later than any recent one. */
  spareLeaseMs: 30,
  /** The duration of a lease that only a status shows. It ends about as soon as a failover can. */
  statusLeaseMs: 50,
  /** Frequent renewals are affordable if the process and the grants have lately been at most this many ms late. */
  quickMs: 40,
  /** A round that lacks an answer is abandoned after this many milliseconds. */
  pingRoundMs: 250,
  /**
   * A tick (a log entry that records the passage of time) counts as missing when it is this many milliseconds late.
   * Some delay is normal: the primary writes a tick slightly after the expiry that the tick records, and the backups
   * receive it later still.
   */
  overdueMs: 100,
  /**
   * A read that waits for the journal is answered after this many ms at the latest. The answer then tells the client to
   * ask again, and shows it that the replica is alive.
   */
  maxJournalWaitMs: 100,
  /** A backup whose entry waits for a value keeps a read for this many ms. The client then asks another member. */
  maxValueWaitMs: 50,
} as const

/** Watches (PROTOCOL 7). */
export const WATCHES = {
  /** The work of one step (see `Meter`) for each of the live, the starting and the lagging watches. */
  stepWork: MiB,
  /** The work of a message, apart from its bytes. */
  messageWork: 512,
  /** After a delivery to more clients than this, the next one waits. The time is about three times that of a message. */
  fleet: 256,
  pausePerClientMs: 0.2,
  /** That pause concerns all watchers, so it stays well below the 3 s in which a waiter must take its lock. */
  maxPauseMs: 1_000,
  /** For how long a member counts as busy with its clients. Fewer than 50 arrivals a second do not add up. */
  busyMs: { arrival: 20, backlog: 1_000 },
  /** A busy member defers the changes for a fleet by at most this time. */
  maxDeferralMs: 5_000,
  /** The changes of watches that catch up together are collected for at most this time. */
  maxCollectMs: 100,
  /** A watcher without changes gets a progress notification at this interval. */
  progressEveryMs: 10_000,
  /**
   * A watcher without changes also gets a progress notification after this many bytes of other changes, so that its
   * position stays within the retained changes.
   */
  progressEveryBytes: CHANGE_LOG_BYTES / 8,
  /**
   * After this many unanswered reports to the config service, a replica without a lease assumes that it may be
   * partitioned.
   */
  maxUnanswered: 8,
  /**
   * A replica that has been outside a running epoch, or possibly partitioned, for this many milliseconds redirects its
   * watchers.
   */
  timeoutMs: 3_000,
  /** The work of moving a watch to another scan, and of considering a scan for a turn. */
  moveWork: 256,
  choiceWork: 4,
  /** The work of looking at a record, of offering it to a group, and of testing a summary. */
  recordWork: 128,
  groupWork: 64,
  summaryWork: 1_024,
  /** A scan of more names ignores the Bloom filters, which would be wrong about one of them for most blocks. */
  maxProbedNames: 128,
  /** The delay before the next ping round after a failed one. */
  pingPauseMs: 100,
} as const

/** The exchange with the config leader (PROTOCOL 2). */
export const REPORTS = {
  /** After this many unanswered reports, the replica searches for the leader again. */
  maxUnanswered: 2,
  /**
   * A replica that is shutting down reports at this fraction of the usual interval, because it waits only briefly for
   * an answer.
   */
  leavingPart: 1 / 4,
  /** A quiescent replica still reports at this interval, in case the leader has lost its last report. */
  restingMs: 300_000,
  /**
   * While no config server answers, the report interval grows by up to this factor. Without this backoff, the reports
   * of many groups could overload the config servers and prevent a leader election. The backoff does not delay
   * recovery, because a new leader contacts the replicas itself.
   */
  slowestFactor: 4,
  slowestRestingFactor: 16,
  /** A member that has measured a longer delay reports at the usual interval, which leaves more of T_fail for a stall. */
  maxLightDelayMs: 100,
  /** The interval between two reports is renewMs, plus or minus this fraction of it. */
  jitter: 0.2,
  /** The minimum interval between two reports. */
  hintPauseMs: 20,
  /** After this many unanswered reports, the server assumes that no config server is available and stops waiting. */
  maxUnansweredWhileLeaving: 8,
  /**
   * A draining primary admits writes again if it receives no message from the reconfiguration attempt for this fraction
   * of T_fail.
   */
  drainPart: 1 / 4,
  /**
   * The number of times that the write counts are reported to the config leader in each affinity window, the period
   * over which the leader compares the zones.
   */
  reportsPerWindow: 15,
} as const

/** The clerks that miss the primary, and are sent the next configuration (PROTOCOL 2.8, S3). */
export const SEARCHES = {
  /** A clerk whose calls wait asks several times within this time. */
  forMs: 1_000,
  /** Further clerks poll, because a message to thousands would stall the new primary. */
  max: 256,
} as const

/** The cluster's own trouble, which postpones the expiry of leases and locks (PROTOCOL 6, rule G1). */
export const TROUBLE = {
  /** A wait for a commit, for the answer to a probe or for the process itself is a stall from this length on. */
  stallMs: 750,
  /** Within this time before anything expires, the primary probes its backups at this interval. */
  probeWithinMs: 5_000,
  probeEveryMs: 250,
  /** Marks those probes. Other probes carry their time. */
  probeRound: 1,
  /** Trouble that lasts is reported and logged at this interval. */
  tellEveryMs: 500,
  eventEveryMs: 10_000,
} as const

/** Clerks that are connected to one member only (PROTOCOL 6, rules K2 and K3). */
export const QUIET_CLERKS = {
  /** A new epoch is sent to this many clerks at a time, because a message to thousands would stall the member. */
  informedAtOnce: 32,
  informEveryMs: 500,
  /** The clerks of a lost member dial the others at this interval, which is about the cost of a connection. */
  moveEveryMs: 2,
  maxMoveDelayMs: 5_000,
  /**
   * A stopping member first sends its clerks away in steps, and serves the others meanwhile. It leaves the group when only
   * `untilLeft` remain, or after `forPart` of the time that it has to leave.
   */
  drain: { clerks: 25, everyMs: 100, untilLeft: 256, forPart: 0.6 },
  /** For this long after it has joined, a member is taken to have fewer clients than the others. */
  newMemberMs: 600_000,
  /** The primary can answer a forwarded message for at least this long. */
  rememberedMs: 30_000,
  /** A larger reply is not that of a renewal, and must not delay replication. Its clerk turns to the primary. */
  maxReplyBytes: 4_096,
} as const

/** Copying the log or a snapshot (PROTOCOL 5). */
export const TRANSFER = {
  /** An unanswered request is repeated after this time, which exceeds a round trip between continents. */
  retryMs: 400,
  /** After this many unanswered requests, a partly fetched snapshot is abandoned. */
  maxSilences: 10,
  /** With more writes than this in flight, the next piece of log waits for the disk. */
  maxWrites: 4,
  /** The lower and upper limits on the number of chunks that may be in flight, whatever the size of the chunks. */
  minChunks: 4,
  maxChunks: 32,
  /**
   * A chunk counts as in flight for at least this many ms after it was sent. During that time, a repeated request does
   * not get a second copy.
   */
  shippingMs: 400,
  /** The assumed throughput of an uncongested link. */
  shippedBytesPerMs: 16 * 1024,
  /** Caps the backoff, so that an answer that was really lost is sent again. */
  maxDoublings: 4,
  /**
   * How long this source waits for a peer's next request before it considers the transfer ended. After a snapshot
   * chunk, the time that the peer needs to load the snapshot is added.
   */
  pinMs: 10_000,
  /** The number of offers that are remembered. A transfer whose offer is forgotten begins again. */
  maxOffers: 8,
} as const

/** Standbys (PROTOCOL 2.9). */
export const STANDBY = {
  /** The least time between two requests for the log, which bounds the work of the source. */
  pauseMs: 50,
  /** A standby that hears of no new entries asks at this interval, or at the second one in a resting group. */
  pollMs: 250,
  restingPollMs: 15_000,
  /** The first and the longest wait after a failed transfer. */
  retryMs: [500, 30_000],
  /** A standby leaves the transfers to an attempt at a new epoch until LEARN has been absent for this long. */
  yieldMs: 1_000,
  /** The time up to which a standby is current is stored at the first interval while its log grows. */
  saveMs: 1_000,
  idleSaveMs: 10_000,
  restingSaveMs: 300_000,
  /** A caller with an unknown token waits this long for the standby to catch up. */
  tokenWaitMs: 1_000,
  /** A standby stops following when its free memory is below this part of the watermark. */
  minMemoryPart: 0.5,
} as const

/** The pace and the progress of copies and backups (PROTOCOL 5 R11). */
export const BULK = {
  /** The rate at which bulk work begins, and which it gets under any load. */
  minBytesPerMs: (8 * MiB) / 1_000,
  /** Commits may take longer than usual by this fraction, or else by the idle time between them, up to a maximum. */
  delayPart: 0.25,
  maxIdleDelayMs: 15,
  /** The rate changes at most once in this time. */
  intervalMs: 100,
  /** The factors of the rate: until it first falls, after a later interval without a delay, and after two with it. */
  firstGrowth: 1.5,
  growth: 1.2,
  decrease: 0.7,
  /** After this time at the minimum rate, the queues that the work has filled are empty. */
  drainMs: 500,
  /** The weight of one interval in the moving average of the waits. */
  smoothing: 1 / 8,
  /** A copy gets this many additional bytes for each byte that the log grows, so that it gains on any load. */
  perLogByte: 4,
  maxGrantedBytes: 8 * MiB,
  /** A replica that is at most this far behind never waits. */
  burstBytes: MiB,
  /** The longest wait of one piece, however large the previous ones were. */
  maxWaitMs: 250,
  /** Work shows its progress after this time. The time left follows from the rate in the last one or two windows. */
  quietMs: 1_000,
  rateWindowMs: 10_000,
} as const

assert(BULK.maxWaitMs < Math.min(TRANSFER.retryMs, HISTORY.retryMs), 'a waiting piece is not requested again')
assert(BULK.growth * BULK.decrease < 1, 'one decrease undoes the growth that has caused a delay')
assert(BULK.quietMs < BULK.rateWindowMs, 'progress stays visible when a window ends')

/** When and how fast snapshots are written (PROTOCOL 7). */
export const SNAPSHOT = {
  /** Values in the value files are not rewritten, so the log may grow by this multiple of what a snapshot writes. */
  logPerWrittenByte: 10,
  /** Value files may lengthen the interval beyond `maxWait`, up to this multiple of `snapshotEveryBytes`. */
  maxWaitWithValues: 8,
  /** The snapshot of a state with value files is paced as if it had at least this fraction of the interval's size. */
  pacedPartWithValues: 1 / 3,
  /** A chunk that names many values and holds little counts as at least this fraction of a piece. */
  minPieceWeight: 1 / 64,
  /**
   * However large the state is, the log grows by at most this multiple of `snapshotEveryBytes` between two snapshots.
   */
  maxWait: 4,
  /**
   * By default, a snapshot is due after as many entries as `snapshotEveryBytes` holds of this size: about a million.
   */
  smallEntryBytes: 128,
  /** Replaying one entry takes about as long as loading this many bytes of a snapshot. */
  snapshotBytesPerEntry: 384,
  /** An idle or stopping replica takes a snapshot after this fraction of the usual bytes or entries. */
  earlyFraction: 1 / 4,
  /** A snapshot is complete before the log has grown by this fraction of the snapshot interval. */
  partOfInterval: 2 / 3,
  /** The minimum rate at which a snapshot is written, even if the log does not grow. */
  minBytesPerMs: 1_049,
  /** A snapshot is behind when this many bytes of it are overdue. */
  maxOverdueBytes: 2 * MiB,
  /** This many chunks are written together, and share the cost of one commit. */
  chunksPerWrite: 4,
  /** A snapshot that is urgent or behind its pace captures this many times as many pieces per turn and per write. */
  hurryFactor: 8,
  /** A stop does not wait for the snapshot of a larger state, which could not be completed in time. */
  maxFinalBytes: 1024 * MiB,
  /**
   * The width of the random variation of the snapshot interval, as a fraction of the interval. The variation is centred
   * on the interval.
   */
  stagger: 0.6,
  /**
   * While another replica is copying from this one, the log may grow by this multiple of `snapshotEveryBytes` between
   * two snapshots, or by the size of the value files if that is more.
   */
  maxPin: 8,
  /** The bytes captured at a time. Capturing blocks the event loop, so a piece is smaller than a transfer chunk. */
  pieceBytes: CHUNK_BYTES / 2,
} as const

/** The journal's use of memory and disk (PROTOCOL 7). */
export const JOURNAL = {
  /** The sizes below are fractions of the watchers' share of the journal, which is 40 MiB in production. */
  tailPart: 1 / 10,
  cachePart: 1 / 4,
  readAheadPart: 1 / 40,
  /** A query may need two blocks at once, however large they are. */
  minCachedReads: 2,
  /** More reads would take the threads that the log writes with. */
  maxReadsInFlight: 2,
  /** The cache of old blocks is emptied after this long without a read. */
  cacheIdleMs: 10_000,
  /**
   * The history uses only space beyond this much, so it is dropped before the log is shortened or a write is refused.
   */
  reservedBytes: 2 * FREE_DISK_WATERMARK_BYTES,
  /** The block size of a very small journal. */
  minBlockBytes: 256,
  /** As many buffers are reused as the tail has blocks. */
  maxSpareBuffers: 16,
  /** The memory for the Bloom filters of blocks. At 1,000 keys in a block, it covers 2 GiB. */
  filterBytes: 16 * MiB,
} as const

/** Free space (PROTOCOL 5 R4). */
export const SPACE = {
  /**
   * Memory that the state machine can reuse counts as free. The resulting total is capped at this multiple of the
   * system's free memory, because another process may use up the system's free memory.
   */
  maxSpare: 4,
  /** A snapshot that frees no space begins only if this many bytes will remain free after it. */
  minBesideSnapshot: FREE_DISK_WATERMARK_BYTES / 8,
  /** Beside its chunks, a snapshot needs about this much for its header and the journal. */
  snapshotHeaderBytes: 4 * MiB,
  /**
   * The log is shortened to this fraction of its usual length when no space is left. The ballast holds only two segment
   * files, so a snapshot must free the older one before the newer one is full.
   */
  shortestLog: 1 / 16,
  /** The forecast looks days ahead, so rare samples suffice. */
  sampleEveryMs: 5 * 60_000,
  /**
   * The number of samples that are kept, which cover six hours. The log grows and is compacted in cycles, so a few
   * minutes of samples would show no trend.
   */
  samples: 72,
} as const

/** Access control (PROTOCOL 10). */
export const ACCESS = {
  /** A question that no member has answered is abandoned after this many milliseconds. */
  questionTimeoutMs: 1_000,
  /**
   * Limits the control requests that await authorization, because unauthenticated clients can send them at any rate.
   */
  maxJudged: 1_000,
  /** The minimum interval between expiry checks. A backup's clock lags the log's time slightly. */
  expiryCheckMs: 10,
} as const

assert(REPLICATION.fullRecordBytes <= MAX_RECORD_BYTES, 'a record can become full')
assert(REPLICATION.resendBytes >= MAX_RECORD_BYTES, 'a retransmission has space for a usual record')
assert(REPLICATION.maxResendPart < 1, 'a lost record is resent before its backup is blamed')
assert(READS.quickMs < READS.statusLeaseMs, 'a prompt grant arrives before its lease has ended')
assert(UPKEEP.tickMs < READS.overdueMs, 'a punctual tick is not overdue')
assert(READS.quickMs < READS.steadyRenewMs, 'a grant arrives before the next renewal')
assert(REPORTS.hintPauseMs < READS.steadyRenewMs, 'reports can renew a short lease')
assert(REPORTS.maxUnanswered < WATCHES.maxUnanswered, 'a replica looks for a leader before it sends watchers away')
assert(TRANSFER.retryMs * TRANSFER.maxSilences < TRANSFER.pinMs, 'a source keeps a snapshot while its target retries')
assert(SNAPSHOT.maxWait * (1 + SNAPSHOT.stagger / 2) < SNAPSHOT.maxPin, 'a transfer postpones the next snapshot')
assert(JOURNAL.maxReadsInFlight * JOURNAL.readAheadPart <= JOURNAL.cachePart, 'reads do not displace each other')
assert(JOURNAL.reservedBytes > FREE_DISK_WATERMARK_BYTES, 'the history gives way before a write is refused')
assert(WATCHES.progressEveryBytes <= CHANGE_LOG_BYTES * HISTORY.joinPart, 'a quiet watch resumes in the newest history')

/** The value files (PROTOCOL 7 V1 to V5). */
export const VALUES = {
  /** A shorter value stays in memory, where its key takes about a third as much anyway. */
  minBytes: 512,
  cacheBytes: 64 * MiB,
  /** A store begins to use value files when the large values that it holds exceed this size or the cache. */
  startBytes: 16 * MiB,
  /** Values of this size also count after they are overwritten. For smaller ones, a write to another file costs more than it saves. */
  bulkyBytes: 16 * 1024,
  /** Values are moved from memory only while this much of the disk stays free. It is less than the history leaves. */
  reservedBytes: 1.5 * FREE_DISK_WATERMARK_BYTES,
  /** Values are written in buffers of the cache's size, within these limits. A few of them are reused. */
  minBufferBytes: 4_096,
  bufferBytes: MiB,
  maxSpareBuffers: 8,
  maxWriteBytes: 16 * MiB,
  /** The conversion waits for the disk when this much is unwritten. */
  maxPendingBytes: 8 * MiB,
  /** The work of a read from the page cache. */
  readWork: 48,
  /** A query with more values than this is a scan, and does not displace the cache. */
  maxCachedPerQuery: 16,
  /** The memory for the values that the primary has loaded ahead. Half of it holds the largest reply. */
  maxAheadBytes: 64 * MiB,
  /** The primary loads values in reads of about this size. */
  batchBytes: 4 * MiB,
  /** The parts of ranges that the primary examines for one message before it lets other inputs go first. */
  maxScansAtOnce: 8,
  /** The damaged values of one read that other replicas are asked for at once. */
  maxFetches: 4,
  /** A replica remembers where this many values of its latest entries are. */
  maxUsed: 4_096,
  /** A repair verifies the values within this distance of a damaged one, which covers its file. */
  verifiedBytes: 64 * MiB,
  /** The pause of a conversion that cannot proceed, and between two repairs. */
  waitMs: 200,
  /** The number of damaged values that are remembered, so that each causes one snapshot. */
  maxSuspected: 65_536,
  /** This many damaged values that readers wait for are verified before their neighbors. */
  maxUrgent: 1_024,
  /** A transfer waits for the disk when the values of this many chunks are not durable. */
  maxUnsyncedChunks: 32,
  /** The time that removed files may take to show as free space. */
  removalMs: 10_000,
  /** The other servers are asked for a lost value at most this often. */
  lostRetryMs: 10_000,
} as const

/** The background check of the store (PROTOCOL 7 V6). */
export const SCRUB = {
  /** A pass takes about this long at most, and the next begins after a rest. */
  passMs: 24 * 3_600_000,
  restMs: 3_600_000,
  /** The scrub reads in bursts, so that an idle server seldom wakes up. */
  burstEveryMs: 60_000,
  minBurstBytes: 2 * MiB,
  /** The first burst comes soon after a start, so that a server which restarts often makes progress. */
  startMs: 2_000,
  saveEveryMs: 1_000,
  /** The size of one read of the log or the history. Any piece counts for at least the minimum. */
  pieceBytes: MiB / 2,
  minPieceBytes: MiB / 16,
  /** A block with more damaged values is first requested as a whole. */
  maxValuesOfBlock: 16,
  /** The other servers are asked for a lost value at least this often. */
  maxRetryMs: 600_000,
} as const
