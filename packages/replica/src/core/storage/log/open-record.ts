// The log record that the primary is currently filling (PROTOCOL 5, 7). A record consists of runs, such as the
// consecutive requests of one client. The primary copies each admitted run into the record once. After the record is
// closed, the same bytes go to the disk, to the backups and into every later transfer.
import {
  MAX_RECORD_BYTES,
  RECORD_HEADER_BYTES,
  REQUESTS_HEAD_BYTES,
  RUN_ABORT,
  RUN_BARRIER,
  RUN_BIND,
  RUN_EXPIRE,
  RUN_OUTCOMES,
  RUN_REGISTER,
  RUN_REQUESTS,
  RUN_SHORT_TROUBLE,
  RUN_SKIP,
  RUN_SWITCH,
  RUN_TICK,
  RUN_TOKENS,
  RUN_TOUCH,
  RUN_TROUBLE,
  type ShortTrouble,
  Writer,
  sealRecord,
  writeRequestsHead,
} from '@coppice/protocol'
import type { BytesPort, ClerkId, Epoch, Index, Millis, RequestId } from '@coppice/protocol'

/** The initial size of the buffer that is reused between records. The buffer grows to the size of typical records. */
const BUFFER_BYTES = 64 * 1024

/**
 * Lets code that runs later find a record's bytes. Until the record is closed, `closed` is undefined and the bytes are
 * in the open record's buffer.
 */
export interface RecordContents {
  closed: Uint8Array | undefined
  /** Whether an unfinished job reads the open record's buffer, which must then not be reused. */
  isBorrowed: boolean
}

export class OpenRecord {
  entries = 0
  firstIndex: Index = 0
  /** The log time of all entries in this record. */
  elapsedMs: Millis = 0
  openedAt: Millis = 0
  contents: RecordContents = { closed: undefined, isBorrowed: false }
  readonly #writer = new Writer(BUFFER_BYTES)
  readonly #bytes: BytesPort

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
    this.#writer.grow(RECORD_HEADER_BYTES)
  }

  get length(): number {
    return this.#writer.length
  }

  get buffer(): Uint8Array {
    return this.#writer.buffer
  }

  begin(firstIndex: Index, elapsedMs: Millis, now: Millis): void {
    this.firstIndex = firstIndex
    this.elapsedMs = elapsedMs
    this.openedAt = now
  }

  /** Adds a run (consecutive requests of one clerk), and returns the offset of the run's operations in the record. */
  requests(
    clerkId: ClerkId,
    first: RequestId,
    firstIncomplete: RequestId,
    count: number,
    ops: Uint8Array,
    start: number,
    end: number,
  ): number {
    const w = this.#writer
    const at = w.grow(REQUESTS_HEAD_BYTES)
    writeRequestsHead(
      w.buffer,
      at,
      RUN_REQUESTS,
      { clerkId, firstRequestId: first, firstIncomplete, count },
      end - start,
    )
    const opsStart = w.length
    w.rawRange(ops, start, end)
    this.entries += count
    return opsStart
  }

  register(nonce: Uint8Array): void {
    this.#writer.u8(RUN_REGISTER)
    this.#writer.raw(nonce)
    this.entries++
  }

  skip(clerkId: ClerkId, from: RequestId, to: RequestId, firstIncomplete: RequestId): void {
    const w = this.#writer
    w.u8(RUN_SKIP)
    w.u53(clerkId)
    w.u53(from)
    w.u53(to)
    w.u53(firstIncomplete)
    this.entries++
  }

  clerks(kind: 'touch' | 'expire', clerkIds: readonly ClerkId[]): void {
    const w = this.#writer
    w.u8(kind === 'touch' ? RUN_TOUCH : RUN_EXPIRE)
    w.u32(clerkIds.length)
    for (const id of clerkIds) w.u53(id)
    this.entries++
  }

  barrier(): void {
    this.#writer.u8(RUN_BARRIER)
    this.entries++
  }

  tick(stalledAt?: Millis, short?: ShortTrouble): void {
    if (stalledAt === undefined) this.#writer.u8(RUN_TICK)
    else {
      this.#writer.u8(short === undefined ? RUN_TROUBLE : RUN_SHORT_TROUBLE)
      this.#writer.u53(stalledAt)
      if (short !== undefined) this.#writer.u8(short === 'failover' ? 1 : 0)
    }
    this.entries++
  }

  switchTo(version: string): void {
    this.#text(RUN_SWITCH, version)
  }

  tokens(change: string): void {
    this.#text(RUN_TOKENS, change)
  }

  bind(clerkId: ClerkId, token: Index): void {
    const w = this.#writer
    w.u8(RUN_BIND)
    w.u53(clerkId)
    w.u53(token)
    this.entries++
  }

  /** Records that the primary has aborted a command of this record. */
  abort(index: Index, bytes: Uint8Array): void {
    this.#writer.u8(RUN_ABORT)
    this.#writer.u53(index)
    this.#writer.bytes(bytes)
  }

  /** Adds the outcomes of this record's entries, or a piece of the outcomes of an earlier record. */
  outcomes(piece: Uint8Array, isContinued: boolean): void {
    this.#writer.u8(RUN_OUTCOMES)
    this.#writer.u8(isContinued ? 1 : 0)
    this.#writer.bytes(piece)
  }

  /** Closes the record and returns its bytes. The next record starts empty. */
  close(epoch: Epoch): Uint8Array {
    const keepsBuffer = this.#writer.length > MAX_RECORD_BYTES || this.contents.isBorrowed
    const record = keepsBuffer ? this.#writer.giveAway(BUFFER_BYTES) : this.#writer.take()
    const { firstIndex, entries, elapsedMs } = this
    sealRecord(record, { epoch, firstIndex, entries, elapsedMs }, this.#bytes.crc32)
    this.contents.closed = record
    this.contents = { closed: undefined, isBorrowed: false }
    this.entries = 0
    this.#writer.reset()
    this.#writer.grow(RECORD_HEADER_BYTES)
    return record
  }

  /** Adds a log entry of the given kind whose only content is a string. */
  #text(kind: number, text: string): void {
    const w = this.#writer
    const length = this.#bytes.utf8Length(text)
    w.u8(kind)
    w.u32(length)
    const at = w.grow(length)
    this.#bytes.writeUtf8(w.buffer, text, at)
    this.entries++
  }
}
