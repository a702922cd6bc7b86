// Names the values of the entries behind one that waits for the disk (PROTOCOL 7 V3). The primary has loaded them in large
// reads, so a backup that read them one by one would fall behind until it held up all commits.
import { entriesOf, Reader, readRun, readU32, RECORD_HEADER_BYTES, type Index } from '@coppice/protocol'
import { bytesIn } from '../../journal/values/packing.ts'
import type { NamedValue } from '../../journal/values/ports.ts'
import type { Services } from '../../services/services.ts'
import { SLICE, VALUES } from '../../tuning.ts'

type Needs = Pick<Services, 'due' | 'recovered' | 'rules'>

export class UpcomingValues {
  readonly #s: Needs
  /** The last entry whose values have been named. */
  #namedTo: Index = 0

  constructor(s: Needs) {
    this.#s = s
  }

  /** Returns the values of one read, or none until the entries of the previous read have been applied. */
  take(): NamedValue[] {
    const { recovered, rules } = this.#s
    const running = recovered.changes.index
    if (running < this.#namedTo) return []
    const found: NamedValue[] = []
    let bytes = 0
    let scans = 0
    for (const { index, buffer, start, end } of this.#operationsAfter(running)) {
      if (index > running + SLICE.maxBehindEntries || scans >= VALUES.maxScansAtOnce) break
      this.#namedTo = index
      for (const { values, isScan } of rules.journalUser!.values!.neededBy(buffer, start, end) ?? []) {
        // An entry reads a range in batches of its own.
        if (isScan) {
          scans++
          break
        }
        found.push(...values)
        bytes += bytesIn(values)
        if (bytes >= VALUES.batchBytes) return found
      }
    }
    return found
  }

  *#operationsAfter(after: Index): Generator<{ index: Index; buffer: Uint8Array; start: number; end: number }> {
    for (const { header, bytes: buffer } of this.#s.due.records()) {
      let next = header.firstIndex
      for (const reader = new Reader(buffer, RECORD_HEADER_BYTES); reader.at < reader.end;) {
        const run = readRun(reader)
        next += entriesOf(run)
        if (run.kind !== 'requests') continue
        let end = run.opsStart
        for (let index = next - run.count; index < next; index++) {
          const start = end + 4
          end = start + readU32(buffer, end)
          if (index > after) yield { index, buffer, start, end }
        }
      }
    }
  }
}
