// Writes the stranded writes of a fenced host into a directory: the changed keys as JSON lines, and the whole state of
// each affected group as a backup file.
import { mkdirSync, readdirSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { EMPTY_BYTES, type GroupName, type Index } from '@coppice/protocol'
import { loadChanges, readMachineCode } from '@coppice/replica/server'
import { nodeBytes } from '@coppice/runtime'
import { CHANGE_DELETE, KvMachine, STREAM_KEYS, type Mergeable } from '@coppice/vkv/core'
import { syncDirectory } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../../base/exit.ts'
import { codeInUse } from '../../machines/archive.ts'
import { UNFINISHED } from '../storage/backup-file.ts'
import { deletionLine, exportLine, FIRST_EXPORT_LINE, lastExportLine } from '../storage/export-lines.ts'
import { lostField, missingInState, type MissingItem } from '../read/missing-keys.ts'
import type { StrandedGroup } from './stranded-writes.ts'

export interface ExportedGroup {
  readonly group: GroupName
  readonly writes: number
  /** The backup file with the group's whole state. */
  readonly backup: string
  /** Absent for a user-defined state machine, which has no keys. */
  readonly changes?: {
    readonly file: string
    readonly written: number
    readonly deleted: number
    /** False if the store no longer knows all deletions, so that some may be missing from the file. */
    readonly hasAllDeletions: boolean
    /** What both files lack because values are damaged. */
    readonly lost?: readonly MissingItem[]
  }
}

/**
 * `into` must hold no finished file, so that no earlier export is overwritten. The files get their names only when all of
 * them are complete.
 */
export async function exportStranded(
  groups: readonly StrandedGroup[],
  into: string,
  mergeables: readonly Mergeable[] | undefined,
): Promise<ExportedGroup[]> {
  mkdirSync(into, { recursive: true, mode: 0o700 })
  if (readdirSync(into).some((name) => !name.endsWith(UNFINISHED)))
    throw new ExitError(EXIT.conditionNotMet, `${into} is not empty: choose another directory`)
  const exported: ExportedGroup[] = []
  for (const stranded of groups) {
    const { group, writes, store, directory } = stranded
    const backup = join(into, `${group}.backup`)
    await writeUnfinished(backup, store.backup())
    const isKeyValue = codeInUse(readMachineCode(directory), store.version) === undefined
    const changes = isKeyValue ? await exportKeys(stranded, join(into, `${group}.jsonl`), mergeables) : undefined
    exported.push({ group, writes, backup, ...(changes && { changes }) })
  }
  for (const path of exported.flatMap(({ backup, changes }) => (changes ? [backup, changes.file] : [backup])))
    await rename(`${path}${UNFINISHED}`, path)
  await syncDirectory(into)
  return exported
}

/** Lists the last state of every key that has changed, in the order of the changes. */
async function exportKeys(
  group: StrandedGroup,
  file: string,
  mergeables: readonly Mergeable[] | undefined,
): Promise<ExportedGroup['changes']> {
  const machine = new KvMachine(nodeBytes, mergeables)
  const loaded = await loadChanges(group.store, machine, group.from, dirname(file))
  return writeKeys(group, file, machine, loaded).finally(loaded.close)
}

async function writeKeys(
  { group, from, isCounted }: StrandedGroup,
  file: string,
  machine: KvMachine,
  { changes, completeFrom, loss, originMs }: Awaited<ReturnType<typeof loadChanges>>,
): Promise<ExportedGroup['changes']> {
  const { keys } = machine
  const written: { version: Index; handle: number }[] = []
  keys.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
    if (keys.versionOf(handle) >= from) written.push({ version: keys.versionOf(handle), handle })
    return true
  })
  const deleted = new Map<string, { version: Index; key: Uint8Array }>()
  for (const { stream, kind, topic, index } of changes)
    if (stream === STREAM_KEYS && kind === CHANGE_DELETE && keys.find(topic, 0, topic.length) === 0)
      deleted.set(Buffer.from(topic).toString('latin1'), { version: index, key: topic })
  // A key that was deleted and then written again is not deleted, even if its value is lost.
  for (const key of loss.keys) deleted.delete(Buffer.from(key).toString('latin1'))
  function* lines(): Generator<string> {
    yield FIRST_EXPORT_LINE
    for (const each of [...written, ...deleted.values()].sort((a, b) => a.version - b.version))
      yield 'key' in each
        ? deletionLine(each.key, each.version)
        : exportLine(machine.recordOf(each.handle, originMs), each.version)
    yield lastExportLine(written.length + deleted.size)
  }
  await writeUnfinished(file, lines())
  return {
    file,
    written: written.length,
    deleted: deleted.size,
    hasAllDeletions: isCounted || completeFrom === from,
    ...lostField(missingInState(group, loss)),
  }
}

async function writeUnfinished(path: string, content: Iterable<string> | AsyncIterable<Uint8Array>): Promise<void> {
  await rm(`${path}${UNFINISHED}`, { force: true })
  await using file = await open(`${path}${UNFINISHED}`, 'wx', 0o600)
  for await (const piece of content) await file.appendFile(piece)
  await file.sync()
}
