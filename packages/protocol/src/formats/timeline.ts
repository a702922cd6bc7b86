// The timeline of a group, which relates log time to the wall clock (docs/internals/design/time.md). Replicas store it, pass it on with the
// log, and put it into backups.
import * as z from 'zod/mini'

/** A timeline keeps at most this many spans. */
export const MAX_TIMELINE_SPANS = 256

const index = z.int().check(z.gte(0))

/** The spans, oldest first. */
export const timelineSchema = z
  .array(
    z.object({
      /** The epoch that wrote the entries, or 0 if they precede a restore. */
      epoch: index,
      from: index,
      /** The index after the span. Only epoch 0 has it, because the lineage tells where the others end. */
      to: z.optional(index),
      /** The wall clock minus the log time. It is absent for the indexes that a restore has skipped. */
      originMs: z.optional(z.number()),
    }),
  )
  .check(z.maxLength(MAX_TIMELINE_SPANS))

/** Consecutive entries, between which log time did not pause. */
export type TimelineSpan = z.infer<typeof timelineSchema>[number]
