// The reasons for a snapshot that cannot wait for the schedule (PROTOCOL 7), and what each of them asks for.
import type { Index } from '@coppice/protocol'

interface Rule {
  /**
   * How far the snapshot gets while another replica copies the committed one (D6). A commit makes that copy begin again.
   */
  readonly duringCopy: 'waits' | 'isWritten' | 'isCommitted'
  /** Set if the snapshot in progress cannot meet the demand. It says why that snapshot is discarded. */
  readonly discards?: string
  /** Whether the whole log before the snapshot is removed, including the part that would let a member catch up. */
  readonly cutsLog?: true
}

const RULES = {
  /** A backup leaves out the entries before a snapshot. It can also read one that is not committed. */
  backup: { duringCopy: 'isWritten' },
  /** V3: another replica cannot apply the entries below an index. */
  replica: { duringCopy: 'waits' },
  /** A joining or diverged server of a supervised machine cannot use the committed snapshot. */
  machine: { duringCopy: 'isCommitted' },
  /** The committed snapshot and the log hold purged values, which no other replica may copy. */
  purge: { duringCopy: 'isCommitted', cutsLog: true },
  /** V5: the committed snapshot holds many values that are now in the value files, which slows a restart. */
  movedValues: { duringCopy: 'isCommitted' },
  /** H2: copied history names values after the committed snapshot. */
  copiedValues: { duringCopy: 'waits' },
  /** V3: repaired values have new addresses. */
  repairedValues: { duringCopy: 'isCommitted', discards: 'it may name a damaged value' },
  /** V6: the state in memory replaces a damaged snapshot, and all records of a damaged log. */
  damagedSnapshot: { duringCopy: 'isCommitted' },
  damagedLog: { duringCopy: 'isCommitted', discards: 'it would not replace all damaged log records', cutsLog: true },
  /** The process is about to stop, and a snapshot shortens its restart. */
  stop: { duringCopy: 'isWritten', discards: 'the server stops, and takes a newer snapshot' },
} as const satisfies Record<string, Rule>

export type Reason = keyof typeof RULES

/** A demand is met by the next snapshot that is committed at `index` or later. */
export interface Demand {
  readonly reason: Reason
  readonly index: Index
}

export function ruleOf(reason: Reason): Rule {
  return RULES[reason]
}

/** The result of a list of demands, which takes precedence over the schedule. */
export interface Decision {
  /** Whether a snapshot is written now, and without pauses. */
  readonly writes: boolean
  /** Whether a complete snapshot is committed. Otherwise it waits for the end of the copy. */
  readonly commits: boolean
  /** Whether a complete snapshot that has to wait is too old for a demand that does not wait. */
  readonly isTooOld: boolean
  readonly cutsLog: boolean
}

/** `isCopied` says whether another replica copies from this one. `index` is that of the snapshot in progress. */
export function decide(demands: readonly Demand[], isCopied: boolean, index: Index = Infinity): Decision {
  const pressing = demands.filter(({ reason }) => !isCopied || ruleOf(reason).duringCopy !== 'waits')
  const commits = !isCopied || demands.some(({ reason }) => ruleOf(reason).duringCopy === 'isCommitted')
  return {
    writes: pressing.length > 0,
    commits,
    isTooOld: !commits && pressing.some((demand) => demand.index > index),
    cutsLog: demands.some((demand) => demand.index <= index && ruleOf(demand.reason).cutsLog === true),
  }
}
