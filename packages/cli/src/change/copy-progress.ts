// Shows how far the new members of a group have copied its state, while a command waits for them.
import type { AdminClient } from '@coppice/clerk'
import { findCondition, within, type ConfigState, type NodeId } from '@coppice/protocol'
import { holdingTimers } from '@coppice/runtime/internal/helpers'
import { endProgress, showProgress } from '@coppice/server/internal/base'
import { askReplicas } from './preview.ts'

const ASK_EVERY_MS = 1_000

/** Settles like `change`. */
export async function showingCopies<T extends object>(
  admin: AdminClient,
  state: ConfigState,
  joining: readonly NodeId[],
  change: Promise<T>,
): Promise<T> {
  if (process.stderr.isTTY !== true) return change
  try {
    while ((await within(holdingTimers, ASK_EVERY_MS, change)) === undefined) {
      const answers = await Promise.race([askReplicas(admin, state, joining), change.then(() => [])])
      const copies = [...answers].flatMap(([id, answer]) => {
        const copying = 'silence' in answer ? undefined : findCondition(answer, 'copying')
        return copying === undefined ? [] : `${id} is ${copying.message}`
      })
      if (copies.length > 0) showProgress(copies.join('; '))
      else endProgress()
    }
    return await change
  } finally {
    endProgress()
  }
}
