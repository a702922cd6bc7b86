// The model of the value files (PROTOCOL 7): what they hold after a sequence of requests.
import { assert, firstWhere } from '@coppice/protocol'
import type { ValueRef } from '@coppice/replica'
import { Sweep, type SweptFile, type ValueDisk, type ValueRequest } from '@coppice/replica/internal/journal'

/** The bytes of one append. */
export interface Extent {
  readonly at: number
  bytes: Uint8Array
  /** False if a crash may lose or garble the bytes. */
  isDurable: boolean
}

/** A few extents are rewritten together. */
const FILE_BYTES = 1_024

export class ValueContent implements ValueDisk {
  end = 0
  keptEnd = 0
  isFast = true
  /** In ascending order. Each holds whole values. */
  extents: Extent[] = []

  execute(request: ValueRequest): void {
    switch (request.op) {
      case 'appendValues':
        assert(request.address === this.end, 'values are appended at the end of the files')
        for (const part of request.parts) {
          this.extents.push({ at: this.end, bytes: part.slice(), isDurable: false })
          this.end += part.length
        }
        return
      case 'syncValues':
        for (const extent of this.extents) extent.isDurable = true
        return
      case 'keepValues':
        this.keptEnd = request.end
        return
      case 'readValues':
        for (const gap of request.gaps) this.read(gap, request.into, gap.at)
        return
      case 'dropValues':
        this.extents = this.extents.filter(({ at, bytes }) => at < request.from || at + bytes.length > request.to)
    }
  }

  read({ address, length }: Omit<ValueRef, 'crc'>, into: Uint8Array, to: number, mayWait = true): boolean {
    if (!mayWait && !this.isFast) return false
    const extent = this.#extentAt(address)
    if (extent !== undefined) into.set(extent.bytes.subarray(address - extent.at, address - extent.at + length), to)
    return true
  }

  /** Removes the values below `end` that `mark` does not keep. Each extent counts as a file, and all are rewritten. */
  reclaim(end: number, mark: (keep: (value: Omit<ValueRef, 'crc'>) => void) => void): void {
    const sweep = new Sweep(this.extents.map(fileOf), end, FILE_BYTES)
    mark((value) => {
      const namedEnd = Math.max(end, this.keptEnd)
      assert(value.address + value.length <= namedEnd, 'a snapshot names only values that are older than it, or kept')
      sweep.keep(value)
    })
    const replacements = new Map<Extent, Extent[]>()
    for (const step of sweep.steps(1)) {
      if (step.op === 'remove') replacements.set(step.file.extent, [])
      if (step.op !== 'rewrite') continue
      for (const [i, { extent }] of step.files.entries()) {
        const kept = step.runs[i]!.map(({ address, offset, length }) => ({
          ...extent,
          at: address,
          bytes: extent.bytes.subarray(offset, offset + length),
        }))
        replacements.set(extent, kept)
      }
    }
    this.extents = this.extents.flatMap((extent) => replacements.get(extent) ?? extent)
  }

  #extentAt(address: number): Extent | undefined {
    return this.extents[firstWhere(this.extents, ({ at }) => at > address) - 1]
  }

  /** Discards the values after a snapshot that are not kept. */
  truncate(snapshotEnd: number): void {
    const end = Math.max(snapshotEnd, this.keptEnd)
    this.end = end
    this.extents = this.extents.filter(({ at }) => at < end)
    for (const extent of this.extents.slice(-1)) extent.bytes = extent.bytes.subarray(0, end - extent.at)
  }
}

function fileOf(extent: Extent): SweptFile & { readonly extent: Extent } {
  const { at, bytes } = extent
  const to = at + bytes.length
  return {
    extent,
    from: at,
    to,
    size: bytes.length,
    offsetOf: ({ address, length }) => (address + length <= to ? address - at : -1),
    addressAt: (offset) => at + offset,
  }
}
