// Finds servers on this host that may not start, because their cluster was replaced or their recovery is incomplete.
import type { Finding } from '@coppice/lookout/words'
import { fenceOf } from '@coppice/runtime/server'
import type { ServerHere } from './here.js'

export function fenceFindings(here: readonly ServerHere[]): Finding[] {
  const fence = here.map(({ dir }) => fenceOf(dir)).find(Boolean)
  // The text of a fence ends with the next step.
  return fence === undefined ? [] : [{ name: 'fenced', cause: fence, effect: '', next: '' }]
}
