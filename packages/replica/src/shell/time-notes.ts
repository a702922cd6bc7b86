// What outlives a process of the log's time (PROTOCOL 6): a small file beside the store says what
// the log's time was and what the machine's clocks showed then. It is written in place and not
// flushed: one that is older, damaged or missing costs time that stands still after an outage,
// never time that runs ahead.
import { closeSync, constants, openSync, readFileSync, write } from 'node:fs'
import { join } from 'node:path'
import type { Epoch, Millis, StoreId } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'
import { machineTime, msBetween, type Logger, type MachineTime } from '@coppice/runtime/server'
import type { KeptTime } from '../core/io.js'
import { verifyChecksum, withChecksum } from './checksummed-bytes.js'

/** The file in a data directory. Releases before it was there leave it alone. */
export const TIME_FILE = 'time'
const FORMAT = 1
/** Always the same length, within one sector. */
const FILE_BYTES = 400

/** The log's time at one moment. */
export interface NotedTime {
  readonly epoch: Epoch
  readonly elapsedMs: Millis
}

/** Where notes of the log's time go, and what an earlier process left there. */
export interface TimeNotes {
  /** What an earlier process noted last, and how long ago that was at the least. */
  read(): (NotedTime & { readonly agoMs: Millis }) | undefined
  /** Does not wait; a note that cannot be written is reported once. */
  write(time: NotedTime): void
  close(): void
}

interface Note extends NotedTime {
  readonly format: number
  readonly storeId: StoreId
  readonly clocks: MachineTime
}

/** Notes in the data directory of a store. */
export class TimeFile implements TimeNotes {
  readonly #path: string
  readonly #storeId: StoreId
  readonly #logger: Logger
  #fd: number | undefined
  #writing = false
  /** The newest note that came while another was being written. */
  #next: Note | undefined
  #closed = false
  #reported = false

  constructor(dataDir: string, storeId: StoreId, logger: Logger) {
    this.#path = join(dataDir, TIME_FILE)
    this.#storeId = storeId
    this.#logger = logger
  }

  read(): (NotedTime & { readonly agoMs: Millis }) | undefined {
    let note: Note
    try {
      const bytes = verifyChecksum(readFileSync(this.#path))
      if (bytes === undefined) return undefined
      note = JSON.parse(Buffer.from(bytes).toString('utf8')) as Note
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.#report(error as Error)
      return undefined
    }
    if (note.format !== FORMAT || note.storeId !== this.#storeId) return undefined
    return { epoch: note.epoch, elapsedMs: note.elapsedMs, agoMs: msBetween(note.clocks, machineTime()) }
  }

  write({ epoch, elapsedMs }: NotedTime): void {
    this.#next = { format: FORMAT, storeId: this.#storeId, epoch, elapsedMs, clocks: machineTime() }
    this.#writeNext()
  }

  #writeNext(): void {
    const note = this.#next
    // A disk that hangs gets one at a time.
    if (note === undefined || this.#writing || this.#closed) return
    this.#next = undefined
    const sealed = withChecksum(Buffer.from(JSON.stringify(note).padEnd(FILE_BYTES), 'utf8'))
    try {
      this.#fd ??= openSync(this.#path, constants.O_RDWR | constants.O_CREAT, 0o600)
    } catch (error) {
      return this.#report(error as Error)
    }
    this.#writing = true
    write(this.#fd, sealed, 0, sealed.length, 0, (error) => {
      this.#writing = false
      if (error !== null) this.#report(error)
      if (this.#closed) this.#release()
      else this.#writeNext()
    })
  }

  close(): void {
    this.#closed = true
    if (!this.#writing) this.#release()
  }

  #release(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
  }

  #report(error: Error): void {
    if (this.#reported) return
    this.#reported = true
    this.#logger.warn(
      `${this.#path} cannot be used (${error.message}), so time-to-live clocks will pause while all members are down`,
    )
  }
}

/**
 * The notes of one process: what it has noted itself is measured by its own clock, and needs nobody
 * else's word.
 */
export class TimeKeeper {
  readonly #notes: TimeNotes | undefined
  #own: (NotedTime & { readonly at: Millis }) | undefined

  constructor(notes: TimeNotes | undefined) {
    this.#notes = notes
  }

  /** For the core that begins now. */
  get time(): KeptTime | undefined {
    const own = this.#own
    if (own !== undefined)
      return { epoch: own.epoch, elapsedMs: own.elapsedMs, agoMs: systemClock.now() - own.at, sure: true }
    const kept = this.#notes?.read()
    return kept === undefined ? undefined : { ...kept, sure: false }
  }

  keep({ epoch, elapsedMs }: NotedTime): void {
    this.#own = { epoch, elapsedMs, at: systemClock.now() }
    this.#notes?.write({ epoch, elapsedMs })
  }

  close(): void {
    this.#notes?.close()
  }
}
