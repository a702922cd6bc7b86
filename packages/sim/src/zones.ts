// The zones of replicas and clients in a run with zones, and how quickly the primary follows its writers in runs of a
// few seconds.
import type { Affinity } from '@coppice/protocol'

/** The zones that are assigned to replicas and clients in turn. */
export const ZONES = ['east', 'west', 'north'] as const
/** Affinity settings with short delays, so that the primary can follow the load within a run of a few seconds. */
export const QUICK_AFFINITY: Affinity = { mode: 'auto', windowMs: 900, pauseMs: 1_500, operatorMs: 3_000 }
