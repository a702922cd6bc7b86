// Computes one digest for a tree of files. The digest covers each file's relative path and the digest of its content,
// in the byte order of the paths. Two trees with equal digests have the same regular files with the same content.
import { createHash } from 'node:crypto'

export class TreeDigest {
  readonly #whole = createHash('sha256')
  readonly #length = Buffer.alloc(4)
  readonly #entries: { readonly path: Buffer; readonly digest: Buffer }[] = []

  /** Adds a file in any order. All entries are kept in memory until `hex` is called. */
  add(path: Uint8Array, content: Uint8Array): void {
    this.#entries.push({ path: Buffer.from(path), digest: digestOf(content) })
  }

  /**
   * Adds a file without keeping it in memory. Files must be added in the byte order of their paths. Do not combine this
   * method with `add`.
   */
  next(path: Uint8Array, content: Uint8Array): void {
    this.#update(path, digestOf(content))
  }

  /** Finishes the digest and returns it in hexadecimal. */
  hex(): string {
    for (const { path, digest } of this.#entries.sort((x, y) => Buffer.compare(x.path, y.path)))
      this.#update(path, digest)
    return this.#whole.digest('hex')
  }

  #update(path: Uint8Array, digest: Uint8Array): void {
    this.#length.writeUInt32LE(path.length)
    this.#whole.update(this.#length).update(path).update(digest)
  }
}

function digestOf(content: Uint8Array): Buffer {
  return createHash('sha256').update(content).digest()
}
