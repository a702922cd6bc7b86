// Restricts an lmdb environment to one process on Linux, across containers and across versions of this package.
//
// lmdb holds a kernel lock on its lock file while the environment is open, but that lock is only a shared one. However,
// when a process opens the environment as its only user, lmdb rewrites the header of the lock file. This module
// therefore writes a marker into the header before opening the environment. If the marker is still there afterwards,
// another process already had the environment open.
//
// Once this process owns the environment, it removes the magic number from the lock file, so that lmdb-js kills any
// other process that opens the environment. lmdb restores the magic number for the next process that is the only user.
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs'
import { disableCopyOnWrite } from './copy-on-write.ts'

// The layout of lmdb's lock file in lmdb-js 3.5: u32 magic · u32 format · u64 last transaction · u32 reader slots
// ever used …
const MAGIC_BYTES = 4
const TXN_AT = 8
const SLOTS_AT = 16
/**
 * The marker that shows whether another process has the environment open. It is written into the lock file's count of
 * reader slots ever used. The value is harmless, because it is below the real number of slots and unused slots read as
 * empty.
 */
const MANY_SLOTS = 100
/** The size of the lock file, which is more than lmdb needs. lmdb accepts the size of an existing file. */
const WHOLE_BYTES = 12_288

export class LmdbLockFile {
  readonly #fd: number

  /**
   * Opens lmdb's lock file. The environment must not be open in this process yet. The descriptor stays open for as long
   * as the environment is open, because closing any descriptor of a file releases all of the process's locks on that
   * file.
   */
  constructor(path: string) {
    this.#fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600)
    disableCopyOnWrite(path)
    // Allocate the whole lock file now. lmdb maps the file into memory, and would kill the process with a signal if the
    // disk had no space for the file.
    const { size } = fstatSync(this.#fd)
    if (size < WHOLE_BYTES) writeSync(this.#fd, Buffer.alloc(WHOLE_BYTES - size), 0, WHOLE_BYTES - size, size)
  }

  /** Whether the lock file records that a transaction was ever committed to the environment. */
  get wasUsed(): boolean {
    return this.#read(TXN_AT) > 0 || this.#read(TXN_AT + 4) > 0
  }

  /** Writes the marker by which `isShared` later detects another process. Call this before opening the environment. */
  mark(): void {
    const slots = Buffer.alloc(4)
    slots.writeUInt32LE(MANY_SLOTS)
    writeSync(this.#fd, slots, 0, slots.length, SLOTS_AT)
  }

  /** Whether another process also has the environment open. Valid only after the environment has been opened. */
  get isShared(): boolean {
    return this.#read(SLOTS_AT) >= MANY_SLOTS
  }

  /** Prevents other processes from opening the environment. */
  shut(): void {
    writeSync(this.#fd, Buffer.alloc(MAGIC_BYTES), 0, MAGIC_BYTES, 0)
  }

  close(): void {
    closeSync(this.#fd)
  }

  #read(at: number): number {
    const bytes = Buffer.alloc(4)
    readSync(this.#fd, bytes, 0, bytes.length, at)
    return bytes.readUInt32LE()
  }
}
