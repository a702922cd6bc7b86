// Finds a member whose slow disk delays all writes.
import type { Finding } from './finding.js'
import type { InspectedCluster } from './inspection.js'
import { commandOf, manually, run, type Context } from './remedies.js'

/**
 * A member's disk counts as slow if a small durable write takes at least SLOW_MS. The write must also take at least
 * SLOW_FACTOR times as long as on any other member.
 */
const SLOW_MS = 30
const SLOW_FACTOR = 4

/** `eligible`: the spares that could become members now. */
export function slowDisks(
  { state, servers }: InspectedCluster,
  eligible: readonly string[],
  context: Context,
): Finding[] {
  const members = state?.members ?? []
  const took = servers
    .flatMap(({ id, vitals }) => (vitals?.replica?.diskMs === undefined ? [] : [{ id, ms: vitals.replica.diskMs }]))
    .filter(({ id }) => members.includes(id))
    .sort((a, b) => b.ms - a.ms)
  const [slow, next] = took
  if (slow === undefined || next === undefined || slow.ms < SLOW_MS || slow.ms < next.ms * SLOW_FACTOR) return []
  const spare = servers.find(
    ({ id, vitals }) =>
      context.hasQuorum && eligible.includes(id) && (vitals?.replica?.diskMs ?? Infinity) * SLOW_FACTOR <= slow.ms,
  )
  return [
    {
      name: 'slow-disk',
      cause: `the disk of ${slow.id} is slow: a small write takes ${Math.round(slow.ms)} ms there, and ${next.ms.toFixed(1)} ms at most on the other members`,
      effect: 'Every write waits for it',
      ...(spare === undefined
        ? manually('Check what else uses that disk (iostat -x 1), or add a host with a faster disk')
        : run(
            'If this persists, replace it with a spare',
            commandOf(context, `replica replace ${slow.id} ${spare.id}`, state?.group),
          )),
    },
  ]
}
