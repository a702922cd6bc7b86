// Preserves the log's time across restarts (PROTOCOL 6). A small file next to the store records the log's time and the
// host's clock readings at that moment. The file is overwritten in place and is not flushed. If it is stale, corrupt or
// missing, the log's time merely stalls during an outage; it never runs ahead. The file also has the commit
// index, as a lower bound for the next start (M9).
import { closeSync, constants, openSync, readFileSync, write } from 'node:fs'
import { join } from 'node:path'
import type { Epoch, Millis, StoreId } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'
import { machineTime, msBetween, type Logger, type MachineTime } from '@coppice/runtime/server'
import type { CommitPoint, KeptTime } from '../../../core/options.ts'
import { verifyChecksum, withChecksum } from '../lmdb/checksummed-bytes.ts'

/** The file's name in a data directory. */
export const TIME_FILE = 'time'
const FORMAT = 1
/** The file has a fixed length that fits into one sector. */
const FILE_BYTES = 400

/** The log's time at one moment. */
export interface NotedTime {
  readonly epoch: Epoch
  readonly elapsedMs: Millis
  readonly commit?: CommitPoint | undefined
}

/** Saves readings of the log's time, and returns the last reading that an earlier process saved. */
export interface TimeNotes {
  /** Returns the last reading that an earlier process saved, with a lower bound on the reading's age. */
  read(): (NotedTime & { readonly agoMs: Millis }) | undefined
  /** Saves a reading of the log's time without waiting for the disk. Only the first write failure is reported. */
  write(time: NotedTime): void
  /** Adds `commit` to the last reading, so that an orderly stop forgets no commit (M9). Does not wait for the disk. */
  close(commit?: CommitPoint): void
}

interface Note extends NotedTime {
  readonly format: number
  readonly storeId: StoreId
  readonly clocks: MachineTime
}

/** Saves readings of the log's time in a file in the store's data directory. */
export class TimeFile implements TimeNotes {
  readonly #path: string
  readonly #storeId: StoreId
  readonly #logger: Logger
  #fd: number | undefined
  #writing = false
  /** The newest reading that is waiting for the current file write to finish. */
  #next: Note | undefined
  #last: Note | undefined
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
    return {
      epoch: note.epoch,
      elapsedMs: note.elapsedMs,
      commit: note.commit,
      agoMs: msBetween(note.clocks, machineTime()),
    }
  }

  write({ epoch, elapsedMs, commit }: NotedTime): void {
    if (this.#closed) return
    this.#next = this.#last = {
      format: FORMAT,
      storeId: this.#storeId,
      epoch,
      elapsedMs,
      commit,
      clocks: machineTime(),
    }
    this.#writeNext()
  }

  #writeNext(): void {
    const note = this.#next
    // Only one write is in flight at a time, in case the disk hangs.
    if (note === undefined || this.#writing) return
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
      if (this.#closed && this.#next === undefined) this.#release()
      else this.#writeNext()
    })
  }

  close(commit?: CommitPoint): void {
    const last = this.#last
    if (last !== undefined && commit !== undefined && commit[0] > (last.commit?.[0] ?? 0)) {
      this.#next = this.#last = { ...last, commit }
      this.#writeNext()
    }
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
 * Keeps the readings of the log's time for one process. If the process saved a reading itself, it measures the
 * reading's age with its own clock, so other members need not confirm that reading.
 */
export class TimeKeeper {
  readonly #notes: TimeNotes | undefined
  #own: (NotedTime & { readonly at: Millis }) | undefined

  constructor(notes: TimeNotes | undefined) {
    this.#notes = notes
  }

  /** The saved log time with which a new core starts. */
  get time(): KeptTime | undefined {
    const own = this.#own
    if (own !== undefined)
      return {
        epoch: own.epoch,
        elapsedMs: own.elapsedMs,
        commit: own.commit,
        agoMs: systemClock.now() - own.at,
        sure: true,
      }
    const kept = this.#notes?.read()
    return kept === undefined ? undefined : { ...kept, sure: false }
  }

  keep({ epoch, elapsedMs, commit }: NotedTime): void {
    this.#own = { epoch, elapsedMs, commit, at: systemClock.now() }
    this.#notes?.write({ epoch, elapsedMs, commit })
  }

  close(commit?: CommitPoint): void {
    this.#notes?.close(commit)
  }
}
