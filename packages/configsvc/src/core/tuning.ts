// The tuning values of the config server's core, with their reasons. The values that an operator can change are in the
// group's register instead.
import { assert, SHORT_ROUND_MS, TYPICAL_MS } from '@coppice/protocol'

// ---- Failure detection (PROTOCOL 2.8)

/** A process whose timers are at most this many ms late is prompt. */
export const PROMPT_MS = 40
/** A durable write counts as a delay of this fraction of its duration, because disks vary more than timers do. */
export const WRITE_WEIGHT = 1 / 4
/** The number of its own pauses that a config server remembers. Together they exceed the default timeouts. */
export const MAX_PAUSES = 128
/** The factor that a judgment leaves to spare: for a primary, and between two measurements that fluctuate. */
export const MARGIN = 2
/** A replica lags if its typical delay is this multiple of the others' longest. Healthy hosts differ by less. */
export const LAG_FACTOR = 3
/** A delay explains a wait of this multiple, because a write passes through each process and link several times. */
export const ALLOWANCE_FACTOR = 5
/** How long a member may lag, in ms: usually, while no write waits, and while its own traffic fills its link. */
export const LAG_BUDGET_MS = { usual: 1_500, idle: 10_000, saturated: 30_000 }
/** The first and the longest period of a probation, in ms. Slowness takes seconds to notice, so a relapse costs more. */
export const PROBATION = { firstMs: 500, longestMs: 15_000 }
export const SLOW_PROBATION = { firstMs: 5_000, longestMs: 600_000 }
/** The probation before a server that has failed twice may displace a healthy member. Waiting costs the group nothing. */
export const DISPLACING_PROBATION = { firstMs: 60_000, longestMs: 3_600_000 }
/** The minimum time between two handovers by one sick config leader, in ms. Its successor may be just as sick. */
export const HANDOVER_PAUSE_MS = 60_000
/** The longest time for which user code excuses a missing acknowledgement, in ms. */
export const MAX_EXCUSED_MS = 30_000
/** The number of times per T_fail that a quiescent server is asked to report while other members are active. */
export const ASKED_PER_FAIL_MS = 4
/**
 * The length of two report intervals of a quiescent group, in ms. After this long without a report, the group's replica
 * may have failed even though its process is alive.
 */
export const MAX_REST_MS = 600_000

// ---- The steps of an attempt

/** The retransmission interval of SEAL, ENTER, RELINQUISH and token queries, in ms. */
export const REPEAT_MS = 50
/** The duration of an ENTER that changes only metadata, on a busy disk, in ms. */
export const ENTER_MS = 20
/**
 * The time allowed for transferring the largest log record to a new member while writes are paused, in ms (32 MiB at 16
 * MiB/s).
 */
export const LARGEST_RECORD_MS = 2_000
/** The interval between `learn` messages, whose answers report progress, in ms. */
export const LEARN_REPEAT_MS = 100
/**
 * A learner is considered unable to catch up further after this many consecutive catch-up rounds that are no shorter
 * than its best round.
 */
export const LONGER_ROUNDS = 3
/**
 * A learner that cannot catch up further still joins if its catch-up rounds take at most this multiple of the failure
 * timeout T_fail.
 */
export const MAX_ROUND_FACTOR = 3
/**
 * How long a new member may install the state without visible progress, in ms, if the group would have fewer than
 * minReplicas members without it.
 */
export const INSTALL_TIMEOUT_MS = 30_000
/** After repeated failures, a failover waits up to this many times as long for ENTER: as long as a planned change. */
export const MAX_ENTER_STRETCH = 4
/** A learner that makes no progress for this long has failed, in ms. */
export const LEARN_TIMEOUT_MS = 15_000
/**
 * The leader gives up on a learner that is silent for this multiple of T_fail. The timeout is generous because writes
 * continue meanwhile, and because installing a snapshot can stall the learner.
 */
export const LEARNER_SILENCE_FACTOR = 10
/**
 * How long the leader delays writing an epoch's measured pauses to the register, in ms. The delay lets the leader
 * combine that write with another update. It is longer than the new primary needs to admit the queued requests.
 */
export const MEASURED_AFTER_MS = 100
/** The drain timeouts for the next primary and for the old primary, as fractions of the failure timeout T_fail. */
export const TARGET_PART = 1 / 8
export const DRAIN_PART = 1 / 2

// ---- Planning

/** The first and the longest backoff between consecutive failed attempts, in ms. */
export const RETRY_MIN_MS = 50
export const RETRY_MAX_MS = 2_000
/**
 * A group with too few members waits this multiple of T_fail before a spare copies the state. A restarting process
 * returns within that time.
 */
export const SPARE_AFTER_FACTOR = 3
/**
 * The time for which a member that shut down cleanly is not replaced by a spare, in ms. It is long enough for several
 * process starts.
 */
export const RETURN_MS = 10_000
/** The number of times that an operator's request is retried after a failover has interrupted it. */
export const OPERATOR_TRIES = 5
/**
 * The primary role moves to a zone that sends at least this many times as many writes as the current primary's zone.
 * The measurement window is divided into AFFINITY_PARTS equal parts, and the condition must hold in each part.
 */
export const AFFINITY_FACTOR = 2
export const AFFINITY_PARTS = 3
/**
 * The minimum number of writes in each part of the affinity window. Fewer writes do not show reliably where the load
 * comes from.
 */
export const AFFINITY_MIN_WRITES = 3
/**
 * A member can take over as primary only if its free space is at least this multiple of the low-space watermark. The
 * margin keeps two nearly full members from handing over to each other repeatedly.
 */
export const ROOMY_FACTOR = 5 / 4
/** A member whose free space is below this fraction of the watermark is about to exit. */
export const ENDING_PART = 1 / 2
/** A member that was removed for lack of space returns with this fraction of the watermark. It exceeds ENDING_PART. */
export const RETURNING_PART = 3 / 4
/** Two replicas may report sizes that differ by this factor for the same state. Only a larger difference means deletes. */
export const COPY_MARGIN_FACTOR = 9 / 8

// ---- The config servers and their registers

/** The factor by which an overload stretches the timeouts of config servers (S1), and the most that slow fsyncs do. */
export const MAX_TIMEOUT_FACTOR = 4
/** How long an exit counts for a new leader, in ms. The server may have restarted since without contacting this one. */
export const EXIT_MEMORY_MS = 2_000
/** After the leader's exit, the followers stand for election at this interval, in ms. It is enough for one to win. */
export const SUCCESSION_MS = 50
/** The time within which a new config server must answer and receive all chosen values, in ms. */
export const JOIN_TIMEOUT_MS = 5_000
/** The longest time for which a leader that is shutting down waits for a running attempt and for a successor, in ms. */
export const LEAVE_ATTEMPT_MS = 500
/** The interval at which a leader announces itself to registered servers from which it receives nothing, in ms. */
export const CALL_SILENT_MS = 1_000
/** The time for which a request waits for a member to check its token, in ms. */
export const ASK_ACCESS_MS = 1_000
/** The minimum interval between two log messages about the same rejected registration, in ms. */
export const UNKNOWN_STORE_LOG_MS = 30_000
/**
 * The initial and the maximum backoff before a proposal is resent to a server, in ms. Without a backoff, a lagging
 * server would receive the values of many groups ten times a second, and would have no time left to answer confirm
 * rounds.
 */
export const AGAIN_AFTER_MS = 50
export const MAX_RESEND_DELAY_MS = 1_600
/**
 * With up to this many groups, every heartbeat (confirm round) announces the chosen register versions of all groups.
 */
export const FEW_GROUPS = 16
/**
 * The number of registers that a new leader recommits (proposes again in its own ballot) at a time. Recommitting
 * hundreds at once would delay the leader's first confirm round.
 */
export const BEGUN_AT_ONCE = 32
/** With more than FEW_GROUPS groups, the versions of all groups are announced only at this interval, in ms. */
export const BROADCAST_MS = 1_000
/** P5: a proposal needs durable writes, so it may take this many times as long as a confirm round. */
export const PROPOSAL_PATIENCE = 8
/** Followers and the leader itself must tolerate one lost heartbeat, so this many intervals fit into their timeouts. */
export const HEARTBEATS_PER_TIMEOUT = 2

// ---- Limits

/** The limits for registered servers and for queued operator requests, per group. */
export const MAX_SERVERS = 64
export const MAX_WAITING_ADMINS = 64
/** The number of epochs whose summaries the register keeps for `coppice epochs`. */
export const MAX_HISTORY = 64
/** The maximum number of config servers, including one that is being replaced. */
export const MAX_CONFIG_SERVERS = 8
/** The number of former config server ids that are remembered to prevent their reuse. */
export const MAX_FORMER_CONFIG_SERVERS = 1_000
/** The maximum number of requests that wait for a token check. */
export const MAX_ASKING_ACCESS = 10_000
/** Up to this many groups, a register keeps as much as the schema allows. */
export const UNBOUNDED_GROUPS = 64
/**
 * The maximum size of a register value as JSON, in characters. It applies only with more than UNBOUNDED_GROUPS groups.
 */
export const MAX_VALUE_CHARS = 16 * 1024
/** The maximum number of processes that are tracked. A cluster has fewer, but unregistered servers can report too. */
export const MAX_PROCESSES = 4_096

// ---- Relations

assert(MARGIN < LAG_FACTOR, 'a margin is smaller than a clear difference')
assert(LAG_BUDGET_MS.usual < TYPICAL_MS / 2, 'the measurements of a slow member last until it is removed')
assert(SLOW_PROBATION.firstMs > TYPICAL_MS / 2, 'a probation is long enough for slowness to show')
assert(2 * LEARN_REPEAT_MS < SHORT_ROUND_MS, 'a short round leaves time for the reply that reports it')
assert(LARGEST_RECORD_MS < LEARN_TIMEOUT_MS, 'a learner has time for the largest record')
assert(LEARN_TIMEOUT_MS <= INSTALL_TIMEOUT_MS, 'a server that the group needs gets the most time')
assert(TARGET_PART + DRAIN_PART < 1, 'a drain ends within the failure timeout')
assert(ENDING_PART < 1 && ROOMY_FACTOR > 1, 'two nearly full members do not hand over to each other')
