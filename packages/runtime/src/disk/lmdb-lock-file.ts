// Restricts an lmdb environment to one process on Linux, across containers and across versions of this package.
//
// lmdb holds a kernel lock on its lock file while it is open, but only a shared one. A process that opens the
// environment as its only user rewrites the header of that file. We therefore write a marker before opening: if it
// survives, another process was first. Once we own the environment, we remove the magic number, so that lmdb-js kills
// any other process that opens it. The next sole user restores it.
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs'

// The layout of lmdb's lock file in lmdb-js 3.5.6: u32 magic · u32 format · u64 last transaction · u32 reader slots
// ever used …
const MAGIC_BYTES = 4
const TXN_AT = 8
const SLOTS_AT = 16
/** The marker. It is below the real number of slots, and unused slots read as empty. */
const MANY_SLOTS = 100
/** More than lmdb needs. lmdb uses the size that it finds. */
const WHOLE_BYTES = 12_288

export class LmdbLockFile {
  readonly #fd: number

  /**
   * The environment must not be open in this process. The file stays open as long as the environment, because closing
   * any descriptor of a file releases all of the process's locks on it.
   */
  constructor(path: string) {
    this.#fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o664)
    // lmdb maps the file, and would kill the process with a signal if the disk had no space for it.
    const { size } = fstatSync(this.#fd)
    if (size < WHOLE_BYTES) writeSync(this.#fd, Buffer.alloc(WHOLE_BYTES - size), 0, WHOLE_BYTES - size, size)
  }

  /** Whether anything was ever committed to the environment, as far as this file knows. */
  get wasUsed(): boolean {
    return this.#read(TXN_AT) > 0 || this.#read(TXN_AT + 4) > 0
  }

  /** Writes the marker. Call this before opening the environment. */
  mark(): void {
    const slots = Buffer.alloc(4)
    slots.writeUInt32LE(MANY_SLOTS)
    writeSync(this.#fd, slots, 0, slots.length, SLOTS_AT)
  }

  /** Whether another process has the environment open too. Valid after opening it. */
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
