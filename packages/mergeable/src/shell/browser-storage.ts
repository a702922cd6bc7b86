// Stores records in IndexedDB. A Web Lock of the page's origin ensures that only one tab at a time has the workspace
// open.
import { CopiesError } from '../client/copies-error.ts'
import type { CopyStorage } from '../client/ports.ts'

// The parts of the browser APIs that are used here. This package is compiled without the DOM types.
interface DbRequest<T> {
  readonly result: T
  readonly error: unknown
  onsuccess: (() => void) | null
  onerror: (() => void) | null
}
interface Database {
  close(): void
  createObjectStore(name: string): void
  transaction(name: string, mode: 'readonly' | 'readwrite', options?: { durability: 'strict' }): Transaction
}
interface Transaction {
  readonly error: unknown
  oncomplete: (() => void) | null
  onabort: (() => void) | null
  objectStore(name: string): {
    get(key: string): DbRequest<string | undefined>
    getAllKeys(): DbRequest<string[]>
    put(value: string, key: string): void
    delete(key: string): void
  }
}
interface Platform {
  readonly indexedDB?: {
    open(name: string, version: number): DbRequest<Database> & { onupgradeneeded: (() => void) | null }
  }
  readonly navigator?: {
    readonly locks?: {
      request(name: string, options: { ifAvailable: true }, run: (lock: object | null) => unknown): Promise<unknown>
    }
  }
}

const TABLE = 'records'

/** Throws IN_USE if another tab has the workspace with this name open. */
export async function browserStorage(name: string): Promise<CopyStorage> {
  const { indexedDB, navigator } = globalThis as Platform
  if (indexedDB === undefined || navigator?.locks === undefined)
    throw new CopiesError(
      'STORAGE',
      'IndexedDB and Web Locks are not available; serve the page over HTTPS or from localhost',
    )
  const release = await takeLock(navigator.locks, `coppice-copies/${name}`)
  try {
    const request = indexedDB.open(`coppice-copies/${name}`, 1)
    request.onupgradeneeded = () => request.result.createObjectStore(TABLE)
    const database = await resultOf(request)
    const table = () => database.transaction(TABLE, 'readonly').objectStore(TABLE)
    return {
      read: (key) => resultOf(table().get(key)),
      async *scan(prefix) {
        for (const key of await resultOf(table().getAllKeys()))
          if (key.startsWith(prefix)) yield (await resultOf(table().get(key)))!
      },
      write: (records) => write(database, records),
      async close() {
        database.close()
        release()
      },
    }
  } catch (error) {
    release()
    throw error
  }
}

/** The browser releases the lock when the tab closes or crashes. */
function takeLock(locks: NonNullable<NonNullable<Platform['navigator']>['locks']>, name: string): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const hold = (lock: object | null): unknown => {
      if (lock !== null) return new Promise<void>((release) => resolve(release))
      return reject(new CopiesError('IN_USE', 'another tab has this workspace open; use that tab, or close it'))
    }
    locks.request(name, { ifAvailable: true }, hold).catch(reject)
  })
}

function write(database: Database, records: ReadonlyMap<string, string | undefined>): Promise<void> {
  return new Promise((resolve, reject) => {
    const transaction = database.transaction(TABLE, 'readwrite', { durability: 'strict' })
    transaction.oncomplete = () => resolve()
    transaction.onabort = () => reject(storageError(transaction.error))
    const table = transaction.objectStore(TABLE)
    for (const [key, text] of records) {
      if (text === undefined) table.delete(key)
      else table.put(text, key)
    }
  })
}

function resultOf<T>(request: DbRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(storageError(request.error))
  })
}

function storageError(error: unknown): CopiesError {
  return new CopiesError('STORAGE', `the browser's storage has failed: ${String(error)}`, error)
}
