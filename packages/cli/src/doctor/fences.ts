// Finds servers on this host that may not start, because their cluster was replaced or their recovery is incomplete.
import type { Finding } from '@coppice/lookout/words'
import { fenceOf } from '@coppice/runtime/server'
import type { ServerHere } from './here.js'

export function fenceFindings(here: readonly ServerHere[]): Finding[] {
  const fence = here.map(({ dir }) => fenceOf(dir)).find(Boolean)
  // `next` is empty, because the fence's message already ends with the next step.
  return fence === undefined ? [] : [{ name: 'fenced', cause: fence, effect: '', next: '' }]
}
