// Encodes a store as a backup: its snapshot and the log after it, as they are on the disk. No state is captured in
// memory, and the replica keeps serving.
import { GENESIS_NEXT, lastOf, LOG_PIECE_BYTES, type BackupEnd, type BackupHead } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { lineageBelow } from '../../core/storage/log/lineage.ts'
import type { HeldStore } from '../store/storage.ts'
import { BLOCK_END, BLOCK_HEAD, BLOCK_LOG, BLOCK_LOST, BLOCK_SNAPSHOT, encodeBlock, firstLine } from './blocks.ts'

/** The fields of the backup header that the store cannot supply. */
export type BackupPoint = Pick<
  BackupHead,
  'takenAt' | 'index' | 'committed' | 'version' | 'logBytes' | 'clientTrust' | 'timeline' | 'hasOldValues'
>

/**
 * Yields all entries below `point.index`, which must be durable, and then releases the store. A lost value fails the
 * backup unless it `mayLackValues`, because most readers could not report that their file is incomplete.
 */
export async function* takeBackup(
  held: HeldStore,
  point: BackupPoint,
  mayLackValues = false,
  onHistoryLost?: () => void,
): AsyncGenerator<Uint8Array, void, void> {
  let number = 0
  let bytes = 0
  const block = (kind: number, content: Uint8Array): Uint8Array => {
    bytes += content.length
    return encodeBlock({ kind, number: number++, content })
  }
  try {
    const { meta, snapshot } = held
    yield firstLine()
    yield block(BLOCK_HEAD, json(headOf(held, point)))
    for (let chunk = 0; chunk < (snapshot?.chunks ?? 0); chunk++) {
      const content = await held.readSnapshot(chunk)
      const lost = held.lostIn?.(chunk)
      if (lost !== undefined && !mayLackValues)
        throw new Error('a value is damaged, and no other server could supply it; "coppice backup" saves all the rest')
      if (lost !== undefined) yield block(BLOCK_LOST, json(lost))
      yield block(BLOCK_SNAPSHOT, content)
    }
    if (held.lacksHistory?.() === true) onHistoryLost?.()
    for (let from = snapshot?.index ?? GENESIS_NEXT; from < point.index;) {
      const { next, records } = await held.readLog(from, point.index, LOG_PIECE_BYTES)
      if (next === from) throw new Error(`the log of ${meta.id} ends at ${from}, not at ${point.index}`)
      yield block(BLOCK_LOG, records)
      from = next
    }
    const end: BackupEnd = { blocks: number, bytes }
    yield block(BLOCK_END, json(end))
  } finally {
    held.release()
  }
}

function headOf({ meta, snapshot }: HeldStore, point: BackupPoint): BackupHead {
  const { clusterId: cluster, group, id: from } = meta
  // A standby has entries of epochs that it has not entered.
  const epoch = Math.max(meta.standby?.configuration.epoch ?? meta.epoch, lastOf(meta.lineage)[0])
  const lineage = lineageBelow(meta.lineage, point.index).map(([at, start]): [number, number] => [at, start])
  return { cluster, group, from, epoch, ...point, lineage, snapshot: snapshot === undefined ? null : copyOf(snapshot) }
}

function copyOf(snapshot: NonNullable<HeldStore['snapshot']>): NonNullable<BackupHead['snapshot']> {
  return { ...snapshot, lineage: snapshot.lineage.map(([epoch, start]) => [epoch, start]) }
}

function json(value: object): Uint8Array {
  return nodeText.encode(JSON.stringify(value))
}
