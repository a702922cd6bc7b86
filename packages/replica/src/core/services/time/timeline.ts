// Relates log time to real time (docs/internals/design/time.md). Log time pauses only between two epochs, so one offset dates all entries
// of an epoch. A replica measures the offsets of its own epochs, and gets the others together with their entries.
import { GENESIS_NEXT, MAX_TIMELINE_SPANS } from '@coppice/protocol'
import type { BackupHead, Index, Lineage, Millis, TimelineSpan } from '@coppice/protocol'
import type { Chronology, Uncounted } from '../../journal/chronology.ts'
import { MAX_EPOCH_ENTRIES } from '../../storage/rollback.ts'

/** Offsets that differ by less are taken as equal, because messages and clock readings are delayed. */
export const TIMELINE_TOLERANCE_MS = 500

type EndedSpan = TimelineSpan & { readonly to: Index }

/** The skipped ranges of the log with this lineage. */
interface Skips {
  readonly lineage: Lineage
  readonly spans: readonly EndedSpan[]
  readonly restoredIndex: Index
}

export interface TimelineSource {
  lineage(): Lineage
  /** The wall clock minus the core's clock. */
  wallOffsetMs(): Millis
  /** The wall clock minus the log time that queries see now, which is a lower bound. */
  originMs(): Millis | undefined
  /** The span of this replica's epoch by the core's clock, if its primary has sent the log time. */
  current(): TimelineSpan | undefined
}

export class Timeline implements Chronology {
  readonly #source: TimelineSource
  /** The spans that an earlier core has saved, by the wall clock. */
  readonly #saved: readonly TimelineSpan[]
  /** The spans that this core has learned, by its own clock, so that setting the wall clock does not falsify them. */
  #learned: TimelineSpan[] = []
  /** Cached, because every etcd read asks for them. */
  #skips: Skips | undefined

  constructor(saved: readonly TimelineSpan[], source: TimelineSource) {
    this.#saved = saved
    this.#source = source
  }

  /** Records the current epoch, and returns all spans by the wall clock. */
  update(): TimelineSpan[] {
    const current = this.#source.current()
    if (current !== undefined) this.#learned = merged(this.#learned, [current])
    return merged(this.#saved, shifted(this.#learned, this.#source.wallOffsetMs()))
  }

  /** Returns what another replica passes to `learn`, at the time `now` on the core's clock. */
  shared(now: Millis): { wallMs: Millis; spans: TimelineSpan[] } {
    return { wallMs: now + this.#source.wallOffsetMs(), spans: this.update() }
  }

  /** Adds the spans of another replica, whose wall clock is `aheadMs` ahead of the core's clock. */
  learn(spans: readonly TimelineSpan[], aheadMs: Millis): void {
    // Each hop adds its delay to an offset, so a span that is known stays as it is.
    const known = new Set([...this.#saved, ...this.#learned].map(idOf))
    const unknown = spans.filter((span) => !known.has(idOf(span)))
    this.#learned = merged(this.#learned, shifted(unknown, -aheadMs))
    this.#skips = undefined
  }

  get restoredIndex(): Index {
    return this.#skipped.restoredIndex
  }

  isSkipped(index: Index): boolean {
    return this.#skipped.spans.some(({ from, to }) => from <= index && index < to)
  }

  get #skipped(): Skips {
    const lineage = this.#source.lineage()
    if (this.#skips?.lineage !== lineage) {
      const spans = skipsOf(withEnds(merged(this.#saved, this.#learned), lineage))
      this.#skips = { lineage, spans, restoredIndex: Math.max(indexAfterGap(lineage) - 1, spans.at(-1)?.to ?? 0) }
    }
    return this.#skips
  }

  uncounted(): (index: Index) => Uncounted {
    const nowOriginMs = this.#source.originMs()
    const newestFirst: { from: Index; to: Index; ms: Millis }[] = []
    for (const { from, to, originMs } of withEnds(this.update(), this.#source.lineage()).reverse()) {
      if (originMs === undefined || nowOriginMs === undefined) continue
      const laterMs = newestFirst.at(-1)?.ms ?? 0
      const ms = Math.floor(nowOriginMs - originMs)
      // Log time never runs ahead, so the wall clock was set back, and the older offsets are wrong too.
      if (ms < laterMs - TIMELINE_TOLERANCE_MS) break
      newestFirst.push({ from, to, ms: Math.max(ms, laterMs) })
    }
    return (index) => {
      let leastMs = 0
      for (const { from, to, ms } of newestFirst) {
        if (index >= to) return { leastMs, mostMs: ms - leastMs < TIMELINE_TOLERANCE_MS ? leastMs : ms }
        if (index >= from) return { leastMs: ms, mostMs: ms }
        leastMs = ms
      }
      return { leastMs, mostMs: Infinity }
    }
  }
}

/** Returns the timeline of a group that is restored from a backup, and whose log continues at `start`. */
export function restoredTimeline(
  backup: { readonly timeline?: readonly TimelineSpan[] | undefined; readonly lineage: Lineage; readonly index: Index },
  start: Index,
): TimelineSpan[] {
  const { timeline = [], lineage, index } = backup
  const kept = withEnds(timeline, lineage).map((span) => ({ ...span, epoch: 0, to: Math.min(span.to, index) }))
  return withSkip(kept, index, start)
}

/**
 * Returns the wall-clock time at which a backup's last entry was written, whose log time is `elapsedMs`. An idle group
 * writes no entries, so that can be long before the backup was taken. Without a timeline, it is taken to be no earlier.
 */
export function lastEntryTime(
  { timeline = [], lineage, index }: BackupHead,
  takenAtMs: Millis,
  elapsedMs: Millis,
): Millis {
  const span = withEnds(timeline, lineage).find(({ to, originMs }) => to >= index && originMs !== undefined)
  return Math.min(takenAtMs, (span?.originMs ?? Infinity) + elapsedMs)
}

/** Adds that a log which ended at `end` continues at `start`. */
export function withSkip(spans: readonly TimelineSpan[], end: Index, start: Index): TimelineSpan[] {
  return merged(spans, [{ epoch: 0, from: end, to: start - 1 }])
}

export function skipsOf<Span extends TimelineSpan>(spans: readonly Span[]): Span[] {
  return spans.filter(({ originMs }) => originMs === undefined)
}

const firstIndexOf = (lineage: Lineage): Index => lineage[1]?.[1] ?? GENESIS_NEXT

/** Returns the index after the newest skip that the lineage shows by itself. A short skip looks like a busy epoch. */
function indexAfterGap(lineage: Lineage): Index {
  const after = lineage.findLast(([, start], i) => i > 0 && start - lineage[i - 1]![1] >= MAX_EPOCH_ENTRIES)
  return after?.[1] ?? firstIndexOf(lineage)
}

/** Returns the spans that belong to this log, each with its end. */
function withEnds(spans: readonly TimelineSpan[], lineage: Lineage): EndedSpan[] {
  const ends = new Map(lineage.map(([epoch, from], i) => [idOf({ epoch, from }), lineage[i + 1]?.[1] ?? Infinity]))
  // After a rollback each replica skips from the end of its own log, but the next epoch continues only one of those logs.
  const isContinued = (to: Index): boolean =>
    to < firstIndexOf(lineage) || lineage.some(([, start]) => start === to + 1)
  return spans
    .filter(({ to }) => to === undefined || lineage.length < 2 || isContinued(to))
    .map((span) => ({ ...span, to: span.to ?? ends.get(idOf(span)) ?? 0 }))
    .filter(({ from, to }) => from < to)
}

/** A span of `newer` replaces the same span of `older`. Old offsets make room before any skip does. */
export function merged(older: readonly TimelineSpan[], newer: readonly TimelineSpan[]): TimelineSpan[] {
  const byId = new Map([...older, ...newer].map((span) => [idOf(span), span]))
  const all = [...byId.values()].sort((a, b) => a.from - b.from || a.epoch - b.epoch)
  let excess = all.length - MAX_TIMELINE_SPANS
  return all.filter(({ originMs }) => originMs === undefined || excess-- <= 0).slice(-MAX_TIMELINE_SPANS)
}

function shifted(spans: readonly TimelineSpan[], byMs: Millis): TimelineSpan[] {
  return spans.map((span) => (span.originMs === undefined ? span : { ...span, originMs: span.originMs + byMs }))
}

function idOf({ epoch, from, to }: TimelineSpan): string {
  return `${epoch} ${from} ${to}`
}
