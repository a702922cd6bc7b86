// The newest versions of a mergeable key, oldest first, each with its stamp: a checksum of the key's history up to that
// version. A long value has up to 2,048 of them, so they are read where they are stored.
//
//   n × (u53 version · u32 stamp)
import { readU32, readU53, Writer, type Index } from '@coppice/protocol'

const ENTRY_BYTES = 12

export class Trail {
  static readonly EMPTY = new Trail(new Uint8Array(0))
  readonly length: number
  readonly #bytes: Uint8Array

  /** `bytes` must not change while the trail is in use. */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.length = bytes.length / ENTRY_BYTES
  }

  /** The trail of a key that was last written before vkv/7. Its only version has stamp 0. */
  static unstamped(version: Index): Trail {
    const w = new Writer(ENTRY_BYTES)
    Trail.EMPTY.writeExtended(w, 0, version, 0)
    return new Trail(w.view())
  }

  /** The stamp of the newest version, or 0 if there is none. */
  get stamp(): number {
    return this.length === 0 ? 0 : this.stampAt(this.length - 1)
  }

  stampAt(position: number): number {
    return readU32(this.#bytes, position * ENTRY_BYTES + 8)
  }

  /** Whether the trail begins at or before `version`. */
  covers(version: Index): boolean {
    return this.length > 0 && readU53(this.#bytes, 0) <= version
  }

  /** Whether the trail has this version, with this stamp if one is given. */
  has(version: Index, stamp: number | undefined): boolean {
    for (let i = this.length - 1; i >= 0; i--)
      if (readU53(this.#bytes, i * ENTRY_BYTES) === version && (stamp ?? this.stampAt(i)) === this.stampAt(i))
        return true
    return false
  }

  /** Writes the newest `kept` versions, followed by a new one. */
  writeExtended(w: Writer, kept: number, version: Index, stamp: number): void {
    w.rawRange(this.#bytes, Math.max(0, this.length - kept) * ENTRY_BYTES, this.#bytes.length)
    w.u53(version)
    w.u32(stamp)
  }
}
