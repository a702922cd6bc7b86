// The first half of a cycle of reclaiming (PROTOCOL 7 V4): it reads from the disk which values are still needed.
import type { SnapshotHeader } from '../../core/stored.ts'
import { decodeMark, type JournalMark } from '../../core/journal/mark.ts'
import { markNeededValues, type MarkingRead } from '../../core/journal/values/needed-values.ts'
import type { JournalFiles } from '../store/journal/journal-files.ts'
import type { CommittedSnapshot } from '../store/storage.ts'
import { Compaction } from './compaction.ts'
import type { ValueFiles } from './value-files.ts'

/** Resolves with a compaction that is ready to sweep, or with undefined if nothing may be removed now. */
export async function markFiles(
  files: ValueFiles,
  journal: Pick<JournalFiles, 'hold'>,
  store: CommittedSnapshot,
  pause: () => Promise<void>,
): Promise<Compaction | undefined> {
  const held = store.hold()
  if (held === undefined) return undefined
  const execute = (read: MarkingRead): Promise<Uint8Array | undefined> => {
    if (read.op === 'chunk') return held.readSnapshot(read.chunk)
    held.release()
    const block = journal.hold(read.id, read.at, read.at + read.length)
    return block.read(read.at, read.length).finally(block.release)
  }
  try {
    const { snapshot } = held
    if (snapshot?.values === undefined) return undefined
    const marked = journalOf(snapshot)
    const compaction = new Compaction(files, snapshot.values.end)
    const reads = markNeededValues(snapshot.chunks, marked, snapshot.values, (value) => compaction.keep(value))
    for (let read = reads.next().value; read !== undefined;) {
      read = reads.next(await execute(read)).value
      await pause()
    }
    // A snapshot from another replica has given the blocks other names, so some may have been missed.
    if (journalOf(store.snapshot())?.id !== marked?.id) return undefined
    return compaction
  } finally {
    held.release()
  }
}

function journalOf(snapshot: SnapshotHeader | undefined): JournalMark | undefined {
  return snapshot?.journal && decodeMark(snapshot.journal)
}
