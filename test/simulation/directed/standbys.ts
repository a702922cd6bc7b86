// Standbys under random faults (PROTOCOL 2.9).
import type { ReplicaHost } from '@coppice/sim/internal/kit'
import { readStale } from '../kit/stale-readers.ts'
import { scenario, when } from '../kit/scenario.ts'

/** Both kinds of standbys, with stale readers, under the faults and the workload that the seed has planned. */
export const STANDBYS_UNDER_FAULTS = scenario(
  'standbys-under-random-faults',
  (c, nemesis) => {
    const [first, second, third] = c.replicas as [ReplicaHost, ReplicaHost, ReplicaHost]
    const isFormed = (): boolean => c.oracle.registers.epoch > 0
    when(c, isFormed, () => c.requestReconfiguration([first, second], [third]))
    for (const host of [third, c.replicas.at(-1)!]) readStale(c, host)
    nemesis.start()
  },
  { wanted: 3, spares: 2, nonVoting: 1, healMs: 15_000 },
)
