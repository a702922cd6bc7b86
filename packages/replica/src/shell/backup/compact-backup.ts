// Rewrites one group's backup as a single snapshot. Replaying a log can need several versions of the state machine,
// whereas loading a snapshot needs only the last version.
import type { BackupEnd, BackupHead } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { StateImage } from '../../core/storage/snapshot/state-image.ts'
import type { MakeMachine } from '../options.ts'
import { storeBytes } from '../store/checksums.ts'
import { BLOCK_END, BLOCK_HEAD, BLOCK_SNAPSHOT, encodeBlock, firstLine, jsonBlock } from './blocks.ts'
import { closeMachine, loadBackup } from './load-backup.ts'

/** Returns a format 1 stream with the same state as `source`. The state is held in memory meanwhile. */
export async function* compactBackup(
  source: AsyncIterable<Uint8Array>,
  machine: MakeMachine,
): AsyncGenerator<Uint8Array, void, void> {
  const { backup, state } = await loadBackup({ backup: source, machine })
  const { index, lineage } = backup
  const chunks: Uint8Array[] = []
  try {
    const image = new StateImage(state, index, state.log.elapsedMs, storeBytes)
    for (let chunk = image.next(); chunk !== undefined; chunk = image.next()) chunks.push(chunk)
  } finally {
    closeMachine(state)
  }
  const totalBytes = chunks.reduce((sum, { length }) => sum + length, 0)
  const digest = state.versions.current
  const snapshot = { snapshotId: `compacted.${index}`, index, lineage, chunks: chunks.length, totalBytes, digest }
  const head = nodeText.encode(JSON.stringify({ ...backup, snapshot } satisfies BackupHead))
  yield firstLine()
  yield encodeBlock({ kind: BLOCK_HEAD, number: 0, content: head })
  for (const [i, content] of chunks.entries()) yield encodeBlock({ kind: BLOCK_SNAPSHOT, number: i + 1, content })
  const end: BackupEnd = { blocks: chunks.length + 1, bytes: head.length + totalBytes }
  yield jsonBlock(BLOCK_END, end.blocks, end)
}
