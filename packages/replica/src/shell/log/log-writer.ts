// Appends records to the log's segment files, durably and in order (PROTOCOL 7). Records that arrive during a write are
// combined into the next write, which is a single system call (group commit). The next segment is prepared while the
// current segment fills.
import type { Index } from '@coppice/protocol'
import type { StorePorts } from '../store/store-ports.ts'
import { DurableWriter, type Retry } from './durable-write.ts'
import { FRAME_BYTES, TRAILER_BYTES, writeFrameHead, writeTrailer } from './segment-format.ts'
import type { Segment } from './segment.ts'

/**
 * The maximum number of records in one write. Each record needs two buffers, and a system call accepts at most 1,024
 * buffers.
 */
const MAX_GROUP_RECORDS = 256
/** The maximum size of one write in bytes, unless a single record is larger. */
const MAX_GROUP_BYTES = 4 * 1024 * 1024

export interface WriterPorts extends Pick<StorePorts, 'now' | 'sleep' | 'afterSending'> {
  /** Returns segment `number` once it is durably prepared. `isNeeded` says whether records wait for it. */
  readonly next: (number: number, isNeeded: () => boolean) => Promise<Segment>
  /** Repeats a write for as long as the disk has no space for it. */
  readonly retry: Retry
  /** Called when records start going to this segment. */
  readonly opened: (segment: Segment) => void
  /** Called at most once. Nothing is written afterwards. */
  readonly failed: (error: Error) => void
}

interface Waiting {
  readonly firstIndex: Index
  readonly entries: number
  readonly bytes: Uint8Array
  readonly marks: number
  readonly durable: (() => void) | undefined
}

export class LogWriter {
  /** The commit index that the next write stores after its records (M9). */
  commitIndex: Index = 0
  readonly #trailer = new Uint8Array(TRAILER_BYTES)
  readonly #ports: WriterPorts
  readonly #disk: DurableWriter
  #segment: Segment
  #queue: Waiting[] = []
  #head = 0
  #busy = false
  #writing = false
  #whenWritten: (() => void) | undefined
  #scheduled = false
  #stopped = false
  #least = 0
  #upcoming: Promise<Segment> | undefined
  readonly #heads: Uint8Array[] = Array.from({ length: MAX_GROUP_RECORDS }, () => new Uint8Array(FRAME_BYTES))

  constructor(segment: Segment, ports: WriterPorts) {
    this.#segment = segment
    this.#ports = ports
    this.#disk = new DurableWriter(ports.retry, ports.now)
  }

  /**
   * Queues one record; `durable` is called when it, and everything queued before it, is on the
   * disk.
   */
  append(firstIndex: Index, entries: number, bytes: Uint8Array, marks: number, durable?: () => void): void {
    if (this.#stopped) return
    this.#queue.push({ firstIndex, entries, bytes, marks, durable })
    this.#schedule()
  }

  /**
   * The number of the segment that receives the next record after a truncation. Valid only while no write is in flight.
   */
  get numberAfterCut(): number {
    return this.#segment.empty ? this.#segment.number : this.#segment.number + 1
  }

  get isWriting(): boolean {
    return this.#writing
  }

  /** After a truncation, stops appending to segments below `number`. */
  goOnAt(number: number): void {
    this.#least = number
  }

  /** Resolves when this segment takes no more records, so that it can be reclaimed even if the log stays idle. */
  async leave(segment: Segment): Promise<void> {
    while (this.#segment === segment && !this.#stopped) {
      // On a full disk, records still go to this segment while the next one waits for space.
      if (this.#upcoming === undefined) this.#prepare()
      await this.#upcoming
      this.#least = Math.max(this.#least, segment.number + 1)
      if (!this.#busy && this.#segment === segment) this.#switchSegment()
      await this.#ports.sleep(1)
    }
  }

  /** Stops writing. Resolves once the write in flight has finished, and only then may the file be closed. */
  async stop(): Promise<void> {
    this.#stopped = true
    if (this.#writing) await new Promise<void>((resolve) => (this.#whenWritten = resolve))
  }

  #schedule(): void {
    if (this.#scheduled || this.#busy) return
    this.#scheduled = true
    this.#ports.afterSending(this.#run)
  }

  readonly #run = (): void => {
    this.#scheduled = false
    if (!this.#busy) this.#writeGroup()
  }

  #writeGroup(): void {
    const queue = this.#queue
    const segment = this.#segment
    if (this.#head === queue.length || this.#stopped) return
    const from = this.#head
    const at = segment.at
    const buffers: Uint8Array[] = []
    let bytes = 0
    let to = from
    for (; to < queue.length && to - from < MAX_GROUP_RECORDS; to++) {
      const { bytes: record, marks } = queue[to]!
      const size = FRAME_BYTES + record.length
      // Stop when the segment is full. The exception is a record that is larger than a whole segment: it goes into an
      // empty segment, whose file then grows.
      if (at + bytes + size + TRAILER_BYTES > segment.capacity && !(segment.empty && bytes === 0)) break
      if (bytes > 0 && bytes + size > MAX_GROUP_BYTES) break
      const head = this.#heads[to - from]!
      writeFrameHead(head, segment.tag, at, marks, record.length)
      buffers.push(head, record)
      bytes += size
    }
    if (to === from || segment.number < this.#least) return this.#switchSegment()
    this.#busy = true
    this.#writing = true
    writeTrailer(this.#trailer, segment.tag, this.commitIndex)
    buffers.push(this.#trailer)
    this.#disk.write(segment.file, buffers, bytes + TRAILER_BYTES, at, (error) => {
      this.#writing = false
      if (this.#stopped) this.#whenWritten?.()
      else if (error === null) this.#onWritten(from, to)
      else this.#fail(error)
    })
  }

  #onWritten(from: number, to: number): void {
    const queue = this.#queue
    const segment = this.#segment
    for (let i = from; i < to; i++) {
      const { firstIndex, entries, bytes } = queue[i]!
      segment.added(segment.at, firstIndex, entries, bytes.length)
    }
    this.#head = to
    this.#busy = false
    if (to === queue.length) {
      this.#queue = []
      this.#head = 0
    } else if (to > 1_024) {
      this.#queue = queue.slice(to)
      this.#head = 0
    }
    // Schedule the next write before the completion callbacks run. The write is only scheduled, not started, because it
    // could block those callbacks.
    if (this.#head < this.#queue.length) this.#schedule()
    if (this.#upcoming === undefined) this.#prepare()
    for (let i = from; i < to; i++) queue[i]!.durable?.()
  }

  #prepare(): void {
    this.#upcoming = this.#ports.next(this.#segment.number + 1, () => this.#busy && !this.#writing)
    this.#upcoming.catch((error: Error) => this.#fail(error))
  }

  #switchSegment(): void {
    this.#busy = true
    this.#goOn().then(
      () => {
        this.#busy = false
        this.#writeGroup()
      },
      (error: Error) => this.#fail(error),
    )
  }

  async #goOn(): Promise<void> {
    if (this.#upcoming === undefined) this.#prepare()
    const next = await this.#upcoming!
    if (this.#stopped) return
    this.#upcoming = undefined
    this.#segment = next
    this.#ports.opened(next)
  }

  #fail(error: Error): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#ports.failed(error)
  }
}
