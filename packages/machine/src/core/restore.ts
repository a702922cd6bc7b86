// A restore or a recovery changes a machine's state, so that the group's ids and calls are not mistaken for those
// of the group that it continues.
import type { Restore } from '@coppice/replica'
import type { Root } from './root.ts'
import { noteOlderRestore } from './work/sent-calls.ts'

export function noteRestore(root: Root, { index, end, isLossless }: Restore): void {
  // The next primary then chooses a new identity.
  if (root.stamp !== undefined) root.stamp = { ...root.stamp, restores: -1 }
  root.outbox.calls ??= { last: 0, rows: new Map() }
  const { calls } = root.outbox
  // After a loss, the group reuses call numbers that other groups may have seen.
  if (isLossless) noteOlderRestore(calls, end)
  else calls.born = index
  calls.isBornExact = true
}
