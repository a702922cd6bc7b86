// The timings of a clerk's connection (PROTOCOL 6, rule K2). Durations are in ms.

export const TIMINGS = {
  /** A clerk is quiet from this long after its application's last call has ended. */
  quietAfterMs: 2_000,
  /** This many calls without a quiet period between them pay for connections to all members. */
  busyCalls: 16,
  /** A connection outlasts the call that needed it by this long, so that occasional or slow calls do not each dial. */
  lingerMs: 20_000,
  /** The interval at which a clerk with several connections checks whether it still needs them. */
  reviewMs: 2_100,
  /** A home that has lasted this long was a good choice, so the failures before it are forgotten. */
  settledMs: 3_000,
  /** Timeouts of renewals: with less than `quiet` one counts as a call, and from `patient` on it awaits a slow handshake. */
  renewalMs: { quiet: 3_000, patient: 5_500, max: 9_000 },
  /** Parts of a renewal's timeout: a stall that needs spare connections, and the waits before further members. */
  ofRenewal: { stall: 1 / 32, tick: 1 / 12, move: 0.4, all: 0.7, again: 1 },
  /** Each renewal sets a timer of this length, whose lateness shows a stall. */
  stallProbeMs: 10,
  /** Multiples of the option `silence`: a call's wait before all members, a hanging dial, and polls during a queued one. */
  ofSilence: { tick: 1 / 8, all: 1 / 4, dial: 3, queued: 2 },
  /** A quiet clerk's longest interval between ticks, and the ticks that it adds to the timeout for starting a watch. */
  quietTick: { maxMs: 500, forWatch: 4 },
  /** Watches count as busy for this long after each 32 KiB of changes. */
  busyWatchMs: 10_000,
  /** Backoffs, as first and longest delay: for a lost member, after a primary's refusal, and between rounds of polls. */
  redialMs: [50, 1_000],
  refusedMs: [10, 300],
  pollMs: [40, 500],
  /** The wait for a config server before the next one is asked, and before the same one is asked again. */
  configServerMs: { next: 300, again: 1_000 },
  /** The time that a failover may take once the failure is detected, including the election of a config leader. */
  failoverMs: 2_000,
  /** For how long a replica's report of who the primary is overrides the configuration. */
  hintMs: 1_000,
  /** The least time between two questions for a standby, while stale calls go to the members. */
  standbyPollMs: 5_000,
  /** Announced members are dialled within a random delay, and kept for this long unless they become members. */
  announcedMs: { dial: 500, keep: 30_000 },
} as const
