// Opens an lmdb environment with the settings that the protocol needs, and commits to it durably, in order and in
// groups (PROTOCOL 7).
//
// The settings and their reasons:
// - overlappingSync is off, so a write's promise resolves when the write is on disk and rejects if the sync fails. With
// overlappingSync, lmdb-js resolves a write when it is visible and syncs later. After one failed fdatasync, its
// `flushed` promise then never settles, while the next put succeeds.
// - There is no writemap, because with a writemap a full disk causes SIGBUS instead of an error.
// - There is no cache and no compression, and values are binary, because lmdb-reader.ts does all reading.
// - Only one transaction runs at a time, and no other runs after a failure, so an acknowledgement never depends on the
// success of a later transaction.
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Database, open as openEnvironment, RootDatabase } from 'lmdb'
import { makeDirectory } from '../process/make-directory.ts'
import { StartupError } from '../process/startup-error.ts'
import type { OpenFile } from './directory-watch.ts'
import { checkLmdbFile, lmdbPaths, prepareLmdbFile, WrittenMark } from './lmdb-file.ts'
import { lmdbLibrary } from './lmdb-library.ts'
import { LmdbLockFile } from './lmdb-lock-file.ts'
import { LmdbReader, type LmdbKey, type LmdbTableReader } from './lmdb-reader.ts'
import { repeatable } from './lmdb-refusals.ts'
import { LmdbDamaged } from './lmdb-tree.ts'
import { explainNoSpace } from './no-space.ts'
import { setImmediate } from '../process/time/timers.ts'

export type { LmdbKey }

/** The options of `openLmdb`. */
export interface LmdbOptions {
  /** Names of the tables this environment holds. */
  readonly tables: readonly string[]
  /**
   * Returns a description of any other files whose existence proves that the environment was used before, or undefined
   * if there are none.
   */
  readonly used?: () => string | undefined
  /** The operator's remedy for a corrupt environment: a sentence that is appended to the error message. */
  readonly remedy?: string
  /**
   * Called once when a commit has failed. Unacknowledged writes may or may not be on disk, so the process must stop.
   */
  onFailure(reason: string): void
  /** Runs every transaction, and may repeat one that the disk has refused for lack of space. Later ones wait meanwhile. */
  readonly retry?: (transact: () => Promise<void>) => Promise<void>
}

export interface LmdbTable extends LmdbTableReader {
  /**
   * Stores a value. It may be called only inside the `writes` callback of a commit. The caller may reuse `value` once
   * that commit is durable.
   */
  put(key: LmdbKey, value: Uint8Array): void
  remove(key: LmdbKey): void
}

/**
 * An lmdb environment whose commits are durable and ordered. Concurrent commits share one transaction (group commit).
 */
export interface Lmdb {
  /**
   * Whether a transaction was committed before this process opened the environment. If so, the environment is not new,
   * even if it is empty.
   */
  readonly wasWritten: boolean
  /** The data file. */
  readonly file: OpenFile
  table(name: string): LmdbTable
  /**
   * Runs `writes` (puts and removes) in the next transaction, and calls `durable` when that transaction is on disk. All
   * commits that arrive while a transaction is running share the next transaction. The `durable` callbacks are called
   * in the order of the commits (R2).
   */
  commit(writes: () => void, durable: () => void): void
  /** Resolves when no commit is in flight. */
  idle(): Promise<void>
  /** Resolves when everything committed is durable and the environment is closed. */
  close(): Promise<void>
}

type ReadOnlyOptions = Pick<LmdbOptions, 'used' | 'remedy'> & { readonly isReadOnly: true }
type ReadableLmdb = Pick<Lmdb, 'table' | 'close'>

/** A put, or a remove if it has no value. */
interface Change {
  readonly db: Database<Uint8Array, LmdbKey>
  readonly key: LmdbKey
  readonly value?: Uint8Array
}

interface Commit {
  readonly writes: () => void
  readonly durable: () => void
}

/** Opens the environment of a stopped server, and writes nothing. */
export function openLmdb(path: string, options: ReadOnlyOptions): ReadableLmdb
/**
 * Opens or creates the environment at `path`, for exclusive use by this process. Throws a StartupError (STORE_UNUSABLE,
 * DIRECTORY_IN_USE) with the reason if it cannot. `loadLmdb` must have resolved.
 */
export function openLmdb(path: string, options: LmdbOptions): Lmdb
export function openLmdb(path: string, options: LmdbOptions | ReadOnlyOptions): ReadableLmdb {
  if ('isReadOnly' in options) return openReadOnly(path, options)
  const paths = lmdbPaths(path)
  const wasWritten = existsSync(paths.written)
  let lockFile: LmdbLockFile | undefined
  try {
    makeDirectory(dirname(paths.data))
    // The marker in lmdb's lock file, which detects a second process, is used only on Linux. Other systems lock either
    // the part of the file to which the marker would be written, or the whole directory.
    if (process.platform === 'linux') lockFile = new LmdbLockFile(paths.lock)
    const lockKnows = (): string | undefined =>
      lockFile?.wasUsed === true ? 'its lock file records committed transactions' : undefined
    prepareLmdbFile(
      path,
      checkLmdbFile(path, () => options.used?.() ?? lockKnows()),
    )
    lockFile?.mark()
    const lmdb = new LmdbEnvironment(path, options, wasWritten, () => lockFile?.close())
    if (lockFile?.isShared !== true) {
      lockFile?.shut()
      return lmdb
    }
  } catch (error) {
    lockFile?.close()
    throw unusable(path, options, explainNoSpace(path, error))
  }
  // Leave the environment open. The other process may have the same pid in its own container, and closing the
  // environment would then release that process's reader slots too.
  throw new StartupError('DIRECTORY_IN_USE', `store ${path} is in use by another process, perhaps in another container`)
}

/** An environment that has never been created has empty tables. */
function openReadOnly(path: string, options: ReadOnlyOptions): ReadableLmdb {
  let reader: LmdbReader | undefined
  try {
    reader = checkLmdbFile(path, () => options.used?.()) ? new LmdbReader(path) : undefined
  } catch (error) {
    throw unusable(path, options, error)
  }
  const refuse = (): never => {
    throw new Error(`store ${path} is open only for reading`)
  }
  const empty: LmdbTableReader = {
    get: () => undefined,
    range: () => [],
    keys: () => [],
    removableKeys: async () => [],
  }
  return {
    table: (name) => ({ ...(reader?.table(name) ?? empty), put: refuse, remove: refuse }),
    close: async () => reader?.close(),
  }
}

function unusable(path: string, { remedy }: Pick<LmdbOptions, 'remedy'>, error: unknown): StartupError {
  const { message } = error as Error
  // Corruption is reported either by the checks in lmdb-file.ts or by lmdb itself.
  if (!(error instanceof LmdbDamaged || message.startsWith('MDB_')))
    return new StartupError('STORE_UNUSABLE', `store ${path} cannot be opened: ${message}`, error)
  const advice = remedy === undefined ? '' : ` ${remedy}`
  return new StartupError('STORE_UNUSABLE', `${lmdbPaths(path).data}: ${message}.${advice}`)
}

class LmdbEnvironment implements Lmdb {
  readonly wasWritten: boolean
  readonly file: OpenFile
  readonly #written: WrittenMark
  readonly #onClosed: () => void
  readonly #root: RootDatabase<Uint8Array, LmdbKey>
  readonly #tables = new Map<string, LmdbTable>()
  readonly #reader: LmdbReader
  readonly #onFailure: (reason: string) => void
  readonly #retry: NonNullable<LmdbOptions['retry']>
  #waiting: Commit[] = []
  /** The changes of the running transaction. */
  readonly #changes: Change[] = []
  #running = false
  #failed = false
  #closed: Promise<void> | undefined
  readonly #onIdle: (() => void)[] = []

  constructor(path: string, options: LmdbOptions, wasWritten: boolean, onClosed: () => void) {
    this.#onFailure = options.onFailure
    this.#retry = options.retry ?? ((transact) => transact())
    this.wasWritten = wasWritten
    this.#onClosed = onClosed
    const open = lmdbLibrary().open as typeof openEnvironment
    this.#root = open<Uint8Array, LmdbKey>({
      path,
      encoding: 'binary',
      overlappingSync: false,
      useWritemap: false,
      cache: false,
      maxDbs: options.tables.length + 1,
      // Disable lmdb's own batching. `#next` passes all writes of a transaction to lmdb at once, so lmdb need not wait
      // for more writes.
      eventTurnBatching: false,
    } as Parameters<typeof open>[0])
    this.#reader = new LmdbReader(path)
    for (const name of options.tables) {
      const db = this.#root.openDB<Uint8Array, LmdbKey>({ name, encoding: 'binary' })
      const put: LmdbTable['put'] = (key, value) => void this.#changes.push({ db, key, value })
      this.#tables.set(name, {
        ...this.#reader.table(name),
        put,
        remove: (key) => void this.#changes.push({ db, key }),
      })
    }
    this.#written = new WrittenMark(path)
    const { data } = lmdbPaths(path)
    this.file = { path: data, inode: statSync(data, { bigint: true }).ino }
  }

  table(name: string): LmdbTable {
    const table = this.#tables.get(name)
    if (table === undefined) throw new Error(`table ${name} was not declared when the store was opened`)
    return table
  }

  commit(writes: () => void, durable: () => void): void {
    // After a failure nothing more may be acknowledged.
    if (this.#failed) return
    this.#waiting.push({ writes, durable })
    if (!this.#running) this.#next()
  }

  #next(): void {
    const group = this.#waiting
    this.#waiting = []
    this.#running = true
    for (const { writes } of group) writes()
    const changes = this.#changes.splice(0)
    const bytes = (): number => changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
    const committed = this.#retry(repeatable(this.file.path, bytes, () => this.#transact(changes)))
    // On macOS, flush explicitly. lmdb writes a commit's header with O_DSYNC, which on macOS leaves the header in the
    // drive's cache.
    const flushed = process.platform === 'darwin' ? committed.then(() => this.#written.flushData()) : committed
    flushed.then(
      () => this.#onDurable(group),
      (error: unknown) => this.#onFailed(error),
    )
  }

  async #transact(changes: readonly Change[]): Promise<void> {
    try {
      // A put outside the batch callback could end up in another transaction.
      await this.#root.batch(() => {
        for (const { db, key, value } of changes) void (value === undefined ? db.remove(key) : db.put(key, value))
      })
    } catch (error) {
      // lmdb-js gives the cause as a promise that rejects a little later.
      await (error as { commitError?: Promise<never> }).commitError
      throw error
    }
  }

  #onDurable(group: Commit[]): void {
    this.#running = false
    this.#written.onDurable()
    // Start the next transaction before the completion callbacks run, so that the disk works while they are processed.
    if (this.#waiting.length > 0) this.#next()
    for (const { durable } of group) durable()
    this.#maybeIdle()
  }

  #onFailed(error: unknown): void {
    this.#running = false
    this.#failed = true
    this.#waiting = []
    const { message } = error as Error
    setImmediate(() => this.#onFailure(`writing to the store failed: ${message}`))
    this.#maybeIdle()
  }

  #maybeIdle(): void {
    if (!this.#running) for (const wake of this.#onIdle.splice(0)) wake()
  }

  close(): Promise<void> {
    return (this.#closed ??= this.#close())
  }

  async idle(): Promise<void> {
    if (this.#running) await new Promise<void>((resolve) => this.#onIdle.push(resolve))
  }

  async #close(): Promise<void> {
    await this.idle()
    await this.#written.close()
    await this.#root.close()
    this.#reader.close()
    this.#onClosed()
  }
}
