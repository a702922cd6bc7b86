// The value files in memory (PROTOCOL 7), for the simulator and for tests.
import { assert, firstWhere } from '@coppice/protocol'
import type { ValueRef } from '../journal/values/packing.js'
import type { ValueDisk, ValueRequest } from '../journal/values/ports.js'

/** @internal The bytes of one append. */
export interface Extent {
  readonly at: number
  bytes: Uint8Array
  /** False if a crash may lose or garble the bytes. */
  isDurable: boolean
}

export class ValueContent implements ValueDisk {
  end = 0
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

  /** Removes the values below `end`, except those with these addresses and lengths. */
  keepOnly(end: number, kept: ReadonlyMap<number, number>): void {
    const earlier = [...kept].map(([at, length]) => {
      assert(at + length <= end, 'a snapshot names only values that are older than it')
      const bytes = new Uint8Array(length)
      this.read({ address: at, length }, bytes, 0)
      return { at, bytes, isDurable: this.#extentAt(at)?.isDurable ?? true }
    })
    const later = this.extents
      .filter(({ at, bytes }) => at + bytes.length > end)
      .map((each) => (each.at >= end ? each : { ...each, at: end, bytes: each.bytes.subarray(end - each.at) }))
    this.extents = [...earlier.sort((a, b) => a.at - b.at), ...later]
  }

  #extentAt(address: number): Extent | undefined {
    return this.extents[firstWhere(this.extents, ({ at }) => at > address) - 1]
  }

  /** Discards the values from `end` on. */
  truncate(end: number): void {
    this.end = end
    this.extents = this.extents.filter(({ at }) => at < end)
    for (const extent of this.extents.slice(-1)) extent.bytes = extent.bytes.subarray(0, end - extent.at)
  }
}
