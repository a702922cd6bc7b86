// Keeps a replica's timeline across restarts (docs/internals/design/time.md). The file is overwritten in place, and only its first line
// counts. If it is damaged or missing, the replica knows less exactly when its older entries were written. The skipped
// indexes, on which correct answers depend, are also in the store's metadata.
import { constants, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { timelineSchema, type StoreId, type TimelineSpan } from '@coppice/protocol'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { merged } from '../../../core/services/time/timeline.ts'
import type { ReplicaMeta } from '../../../core/stored.ts'

/** The file's name in a data directory. */
export const TIMELINE_FILE = 'timeline'
/** The file is not rewritten for smaller changes of an offset. */
const JITTER_MS = 100
const CHECKSUM_DIGITS = 8

type Owner = Pick<ReplicaMeta, 'storeId' | 'skips'>

export function readTimeline(dataDir: string, meta: Owner, warn?: (message: string) => void): TimelineSpan[] {
  return merged(readSpans(dataDir, meta.storeId, warn), meta.skips ?? [])
}

/** Returns no spans if the file is missing, damaged or from another store. */
function readSpans(dataDir: string, storeId: StoreId, warn?: (message: string) => void): TimelineSpan[] {
  const path = join(dataDir, TIMELINE_FILE)
  try {
    const line = readFileSync(path, 'utf8').split('\n')[0]!
    const json = line.slice(CHECKSUM_DIGITS + 1)
    if (line !== lineOf(storeId, json)) throw new Error('it is damaged, or from another store')
    return timelineSchema.parse(JSON.parse(json))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') warn?.(problemOf(error))
    return []
  }
}

export function writeTimeline(dataDir: string, storeId: StoreId, spans: readonly TimelineSpan[]): Promise<void> {
  const flag = constants.O_WRONLY | constants.O_CREAT
  const line = `${lineOf(storeId, JSON.stringify(spans))}\n`
  return writeFile(join(dataDir, TIMELINE_FILE), line, { flag, mode: 0o600 })
}

function lineOf(storeId: StoreId, json: string): string {
  const bytes = nodeText.encode(storeId + json)
  return `${nodeBytes.crc32(bytes, 0, bytes.length).toString(16).padStart(CHECKSUM_DIGITS, '0')} ${json}`
}

function problemOf(error: unknown): string {
  return `the file "${TIMELINE_FILE}" cannot be used (${(error as Error).message}), so "kv undo" may need a version instead of a time`
}

/** The timeline of a running replica. */
export class TimelineFile {
  spans: TimelineSpan[]
  /** Resolves when all writes so far have ended. */
  written = Promise.resolve()
  readonly #write: () => Promise<void>
  /** The spans of the newest write, or none if it has failed, so that the next `keep` repeats it. */
  #saved: readonly TimelineSpan[]
  /** Only the first failure in a row is reported. */
  #isFailing = false

  constructor(dataDir: string, meta: Owner, warn: (message: string) => void) {
    this.spans = readTimeline(dataDir, meta, warn)
    this.#saved = this.spans
    this.#write = async () => {
      try {
        await writeTimeline(dataDir, meta.storeId, this.spans)
        this.#isFailing = false
      } catch (error) {
        if (!this.#isFailing) warn(problemOf(error))
        this.#isFailing = true
        this.#saved = []
      }
    }
  }

  keep(spans: TimelineSpan[]): void {
    this.spans = spans
    if (spans.every((span, i) => isSame(span, this.#saved[i]))) return
    this.#saved = spans
    this.written = this.written.then(this.#write)
  }
}

function isSame(a: TimelineSpan, b: TimelineSpan | undefined): boolean {
  return a.epoch === b?.epoch && a.from === b.from && Math.abs((a.originMs ?? 0) - (b.originMs ?? 0)) < JITTER_MS
}
