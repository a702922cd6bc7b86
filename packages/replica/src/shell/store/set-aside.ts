// Saves the end of a log before it is truncated (PROTOCOL M10). These entries were normally never acknowledged, but a
// replica cannot know that if other disks were rolled back. A file holds log records back to back, and is named
// NUMBER-epoch-EPOCH-index-FIRST.records. No server reads the files, and an operator may delete them.
import { join } from 'node:path'
import type { FileSystem } from '@coppice/runtime/server'
import type { LogRecord } from '../log/segment-log.ts'
import { writeAll } from './write-all.ts'

export const SET_ASIDE_DIR = 'set-aside'
const NAME = /^\d+-epoch-\d+-index-\d+\.records$/
/** The oldest files are deleted to stay within these bounds. Of a longer tail, the beginning is saved. */
const BOUNDS = { files: 100, bytes: 64 * 1024 * 1024 }

/** Reads `tail` before it returns, and resolves when the copy is durable. */
export async function setAside(
  fs: FileSystem,
  dataDir: string,
  tail: Iterable<LogRecord>,
  bounds = BOUNDS,
): Promise<void> {
  const records: LogRecord[] = []
  let bytes = 0
  for (const each of tail) {
    if (bytes > 0 && bytes + each.record.length > bounds.bytes) break
    records.push(each)
    bytes += each.record.length
  }
  if (records.length === 0) return
  const dir = join(dataDir, SET_ASIDE_DIR)
  await fs.makeDirectory(dir)
  await fs.syncDirectory(dataDir)
  const newestFirst = (await fs.list(dir)).filter((name) => NAME.test(name)).sort((a, b) => numberOf(b) - numberOf(a))
  for (const [i, name] of newestFirst.entries()) {
    bytes += (await fs.stat(join(dir, name))).size
    if (bytes > bounds.bytes || i + 2 > bounds.files) await fs.remove(join(dir, name))
  }
  const { epoch, firstIndex } = records[0]!.header
  const name = `${numberOf(newestFirst[0] ?? '0') + 1}-epoch-${epoch}-index-${firstIndex}.records`
  try {
    const file = await fs.open(join(dir, name), 'replace')
    try {
      await writeAll(file, [Buffer.concat(records.map(({ record }) => record))], 0)
      await file.flush()
    } finally {
      await file.close()
    }
  } catch (error) {
    // The remains of repeated attempts would displace the earlier files.
    await fs.remove(join(dir, name))
    throw error
  }
  await fs.syncDirectory(dir)
}

function numberOf(name: string): number {
  return Number.parseInt(name, 10)
}
