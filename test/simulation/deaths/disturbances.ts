// Disturbances of a reconfiguration other than host failures. A message (an arrow, see arrows.ts) is lost, or arrives
// twice and late, or another operator requests a different change meanwhile. One more disturbance compacts the log that
// a learner is reading.
import type { NodeId } from '@coppice/protocol'
import type { Plan } from '@coppice/sim/internal/kit'
import { ARROWS } from './arrows.ts'
import type { Arrow } from './arrows.ts'
import { KINDS } from './kinds.ts'
import type { Kind } from './kinds.ts'
import { watchedChange } from './watched-change.ts'
import type { Change, WatchedChange } from './watched-change.ts'
import type { Delivery, Passing } from './wire.ts'

/** A reconfiguration in which one message is not delivered normally. */
export interface Disturbance extends WatchedChange {
  readonly arrow: Arrow
  /** The name of the disturbance, without the kind of reconfiguration and the affected message. */
  readonly disturbance: string
}

/**
 * The delays of late messages, in ms. With these delays, a copy arrives during the reconfiguration, after it, and after
 * the next reconfiguration.
 */
const LATE_MS = [30, 300, 1_500]
/** The delays, in ms, between the start of a learner's state transfer and the crash of its source. */
const SOURCE_DIES_MS = [0, 150, 400]

/** Creates one scenario with this disturbance for every message of every kind of reconfiguration. */
function each(
  disturbance: string,
  watch: (change: Change, arrow: Arrow) => (passing: Passing) => Delivery,
  plan: Partial<Plan> = {},
): Disturbance[] {
  return KINDS.flatMap((kind) =>
    ARROWS.filter((arrow) => !kind.without.includes(arrow)).map((arrow) => {
      const script = watchedChange(
        `${kind.name}: ${arrow} ${disturbance}`,
        kind,
        (change) => watch(change, arrow),
        plan,
      )
      return { ...script, arrow, disturbance }
    }),
  )
}

/**
 * The learner's disk is slow, so the source's log is compacted before the learner has copied all of the log. The source
 * then crashes, and the next source has a different snapshot.
 */
function logIsCutWhileLearned(kind: Kind, ms: number): Disturbance {
  const watch = ({ c, cast, arrows, happened }: Change): ((passing: Passing) => Delivery) => {
    let script = false
    for (const r of c.replicas) if (!cast.prev.includes(r.id)) r.disk.slowness = 40
    return ({ message }) => {
      if (script || arrows.arrowOf(message) !== 'learn') return undefined
      script = true
      const source = c.replicas.find((r) => r.id === arrows.source)
      c.kernel.after(ms, () => {
        source?.crash()
        happened()
      })
      return undefined
    }
  }
  const name = `${kind.name}: the log is cut while it is learned, its source dies after ${ms} ms`
  const script = watchedChange(name, kind, watch, { snapshotEveryBytes: 1_500, minLogBytesKept: 0 })
  return { ...script, arrow: 'learn', disturbance: 'from a short log whose source dies' }
}

/** Every message of every kind of change is lost, late or repeated. */
export const DISTURBANCES: readonly Disturbance[] = [
  // Drops the first copy of the message to each host, and each host's first reply.
  ...each('is lost, and its answer', ({ arrows, happened }, arrow) => {
    const notified = new Set<NodeId>()
    const answers = new Set<NodeId>()
    return ({ seen, from, to, message }) => {
      if (seen !== 'leaving') return undefined
      const is = arrows.arrowOf(message) === arrow
      if (!is && !arrows.answers(arrow, message)) return undefined
      const [once, who] = is ? [notified, to] : [answers, from]
      if (once.has(who)) return undefined
      once.add(who)
      happened()
      return 'lost'
    }
  }),
  // Delivers the step's messages and their replies again, late and in any order, even to hosts that have restarted.
  ...each(
    'comes again, late',
    ({ arrows, happened }, arrow) =>
      ({ seen, message }) => {
        const is = arrows.arrowOf(message) === arrow || arrows.answers(arrow, message)
        if (!is || seen !== 'leaving') return undefined
        happened()
        return { againAfterMs: LATE_MS }
      },
    { acrossRestarts: true, fifo: false },
  ),
  // A handover and another reconfiguration are requested while the first reconfiguration is at this step.
  ...each('meets another operator', ({ c, n, arrows, happened }, arrow) => {
    let asked = false
    return ({ message }) => {
      if (asked || arrows.arrowOf(message) !== arrow) return undefined
      asked = true
      c.kernel.after(0, () => n.inject('twoOperators'))
      happened()
      return undefined
    }
  }),
  ...KINDS.filter((kind) => !kind.without.includes('learn')).flatMap((kind) =>
    SOURCE_DIES_MS.map((ms) => logIsCutWhileLearned(kind, ms)),
  ),
]
