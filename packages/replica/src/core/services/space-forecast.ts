// Predicts when this server's disk and memory will be full, from their growth over the last hours.
import { fullIn, type FullIn, type Millis, type Room, type RoomSample } from '@coppice/protocol'
import { SPACE } from '../tuning.ts'

export class SpaceForecast {
  #disk: readonly RoomSample[] = []
  #memory: readonly RoomSample[] = []

  look(at: Millis, { freeDiskBytes, memory }: Room): void {
    const last = this.#disk.at(-1)
    if (last !== undefined && at < last.at + SPACE.sampleEveryMs) return
    this.#disk = [...this.#disk, { at, freeBytes: freeDiskBytes }].slice(-SPACE.samples)
    if (memory !== undefined)
      this.#memory = [...this.#memory, { at, freeBytes: memory.freeBytes }].slice(-SPACE.samples)
  }

  /** The predicted time until the disk and the memory are full, in ms. A resource that is not filling up is omitted. */
  get fullIn(): FullIn {
    const [disk, memory] = [fullIn(this.#disk), fullIn(this.#memory)]
    return {
      ...(disk === undefined ? {} : { diskMs: Math.floor(disk) }),
      ...(memory === undefined ? {} : { memoryMs: Math.floor(memory) }),
    }
  }
}
