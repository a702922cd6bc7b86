// The log's time at one replica (PROTOCOL 6). The log's time keeps advancing while there is no primary: the next
// primary adds the time that its own clock has measured since the previous primary's last message. Every estimate here
// is a lower bound in real time, so a failover never makes anything expire early. See docs/internals/design/time.md for the
// reasoning.
import type { Epoch, Millis } from '@coppice/protocol'
import type { KeptTime } from '../../options.ts'

/** A mark: the log's time at a known moment on this replica's clock. */
export interface TimeMark {
  /** The epoch of the primary that reported this time. */
  readonly epoch: Epoch
  readonly elapsedMs: Millis
  /**
   * The moment on this replica's clock at which the log's time was `elapsedMs`. It is negative if the mark comes from
   * an earlier process.
   */
  readonly at: Millis
}

/** The epoch and the time of the log's newest record. */
export type LogEnd = Omit<TimeMark, 'at'>

/** Lower bounds on the log's current time. */
export interface LogTimes {
  /** The bound from this process's clock alone. */
  readonly sure: Millis
  /** The last log time that a primary reported. `sure` is extrapolated from this value. */
  readonly sureWord: Millis
  /**
   * The lower bound that also uses the host's clocks, which kept running while the process was down. This bound is
   * trusted only if a majority of the members confirms it.
   */
  readonly kept: Millis
  readonly keptWord: Millis
}

/**
 * Returns a lower bound on the log's time at `now`. Every clock, including the primary's, may be off by `drift` in
 * either direction.
 */
export function timeSince(mark: TimeMark, end: LogEnd, now: Millis, drift: number): Millis {
  // The mark is from an older epoch than the newest record. The log's time may have stalled between those epochs, so
  // the mark gives no bound on the current time.
  if (mark.epoch < end.epoch) return end.elapsedMs
  const passed = Math.max(0, now - mark.at) / (1 + drift)
  const younger = end.elapsedMs - mark.elapsedMs
  if (younger <= 0) return mark.elapsedMs + passed
  // The newest record was written at most `younger / (1 - drift)` ms after the mark. Count only the time that has
  // certainly passed since then.
  return end.elapsedMs + Math.max(0, passed - younger / (1 - drift))
}

/** Returns the reported log time from which `timeSince` extrapolates. */
function wordOf(mark: TimeMark, end: LogEnd): Millis {
  return mark.epoch < end.epoch ? end.elapsedMs : Math.max(mark.elapsedMs, end.elapsedMs)
}

/** One replica's knowledge of the log's time, both as a backup and as the primary. */
export class LogClock {
  /** Whether a time has been received since this process started. */
  hasNews: boolean
  /** The newest time that a primary has sent, or with which this replica began to lead. It is not an estimate. */
  told: TimeMark | undefined
  /**
   * The newest log time that this process has received, with its arrival time. The process's clock has run without
   * interruption since that arrival.
   */
  #received: TimeMark
  /** The log time that an earlier process saved for this store, until this process receives a better value. */
  #kept: TimeMark
  /** The log's time minus this replica's clock. Valid only while this replica is the primary. */
  #offset: Millis = 0

  constructor(end: LogEnd, now: Millis, kept: KeptTime | undefined) {
    this.#received = this.#kept = { ...end, at: now }
    this.hasNews = kept?.sure === true
    if (kept === undefined || kept.epoch < end.epoch) return
    this.#kept = { epoch: kept.epoch, elapsedMs: kept.elapsedMs, at: now - kept.agoMs }
    if (kept.sure) this.#received = this.#kept
  }

  /**
   * The epoch of the primary that last reported the log's time. If the log has entries of a later epoch, this clock
   * cannot tell how much time has passed since those entries.
   */
  get epoch(): Epoch {
    return this.#received.epoch
  }

  /**
   * Records a time report from the primary of `epoch`: the log's time was `elapsedMs` when the primary sent its
   * message. The newest report is used even if it is lower than this replica's own estimate. The exception is a report
   * that was delayed for so long that the previous report still gives a higher lower bound.
   */
  receive(epoch: Epoch, elapsedMs: Millis, now: Millis, drift: number): void {
    const { epoch: known, elapsedMs: before } = this.#received
    if (epoch < known || (epoch === known && elapsedMs <= before)) return
    if (timeSince(this.#received, { epoch, elapsedMs }, now, drift) > elapsedMs) return
    this.#follow({ epoch, elapsedMs, at: now })
    this.told = this.#received
  }

  /**
   * Adopts the log time that the members of the previous epoch have jointly confirmed, when this replica enters a new
   * epoch. `wordMs` is the last time that the old primary reported, and `elapsedMs` is the members' estimate,
   * extrapolated from `wordMs`. Both values are needed because the log may contain newer entries than the estimating
   * member had.
   */
  vouched(elapsedMs: Millis, wordMs: Millis, at: Millis, end: LogEnd, drift: number): void {
    const mark = { epoch: end.epoch, elapsedMs: wordMs, at: at - (elapsedMs - wordMs) * (1 + drift) }
    if (timeSince(mark, end, at, drift) > timeSince(this.#received, end, at, drift)) this.#follow(mark)
  }

  estimate(end: LogEnd, now: Millis, drift: number): LogTimes {
    // Another replica has transferred entries of a later epoch, so count the time from the arrival of those entries.
    if (this.#received.epoch < end.epoch) this.#received = { ...end, at: now }
    if (this.#kept.epoch < end.epoch) this.#kept = this.#received
    const sure = timeSince(this.#received, end, now, drift)
    const sureWord = wordOf(this.#received, end)
    const kept = timeSince(this.#kept, end, now, drift)
    if (kept <= sure) return { sure, sureWord, kept: sure, keptWord: sureWord }
    return { sure, sureWord, kept, keptWord: wordOf(this.#kept, end) }
  }

  /** Returns an upper bound on the estimated log time that is cheap to compute. */
  atMost(now: Millis): Millis {
    return this.#received.elapsedMs + Math.max(0, now - this.#received.at)
  }

  /** This replica becomes the primary of `epoch`, so its clock determines the log's time from now on. */
  lead(epoch: Epoch, end: LogEnd, now: Millis, drift: number): void {
    this.#offset = this.estimate(end, now, drift).sure - now
    this.#follow({ epoch, elapsedMs: this.elapsed(now), at: now })
    this.told = this.#received
  }

  /** Moves the log's time forward while this replica is the primary. Only a test may, because holders expire early. */
  skip(ms: Millis, now: Millis): void {
    this.#offset += ms
    this.#follow({ epoch: this.epoch, elapsedMs: this.elapsed(now), at: now })
    this.told = this.#received
  }

  /** The log's time while this replica is the primary. */
  elapsed(now: Millis): Millis {
    return Math.floor(now + this.#offset)
  }

  /**
   * Called when this replica stops being the primary. The log's time is then extrapolated from the last value that this
   * replica had as primary.
   */
  follow(epoch: Epoch, newest: Millis, now: Millis): void {
    this.#follow({ epoch, elapsedMs: Math.max(newest, this.elapsed(now)), at: now })
  }

  #follow(mark: TimeMark): void {
    this.#received = this.#kept = mark
    this.hasNews = true
  }
}
