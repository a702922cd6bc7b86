// Measures how long the event loop stalled while a snapshot was captured (PROTOCOL 7). Both wall time and CPU time are
// measured, because on a busy host other processes can lengthen the wall time.
import type { EventName, Millis } from '@coppice/protocol'
import { clearInterval, monotonicMs, setInterval, type Timer } from '@coppice/runtime'
import type { LogFields } from '@coppice/runtime/server'

const EVERY_MS = 5

export class StallMeter {
  #timer: Timer | undefined
  #at: Millis = 0
  #cpu = process.cpuUsage()
  #longestStallMs = 0
  #longestStallCpuMs = 0

  /** Returns the fields of an event. If the event ends a snapshot, the longest stall is added to them. */
  onEvent(name: EventName, fields: LogFields): LogFields {
    if (name === 'snapshotBegun') this.#begin()
    else if (name === 'snapshotCommitted' || name === 'snapshotDiscarded') return this.#end(fields)
    return fields
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #begin(): void {
    this.stop()
    this.#longestStallMs = 0
    this.#longestStallCpuMs = 0
    this.#at = monotonicMs()
    this.#cpu = process.cpuUsage()
    this.#timer = setInterval(() => this.#sample(), EVERY_MS)
    this.#timer.unref()
  }

  #end(fields: LogFields): LogFields {
    if (this.#timer === undefined) return fields
    this.#sample()
    this.stop()
    const longestStallMs = this.#longestStallMs
    const longestStallCpuMs = this.#longestStallCpuMs
    return { ...fields, longestStallMs: tenths(longestStallMs), longestStallCpuMs: tenths(longestStallCpuMs) }
  }

  #sample(): void {
    const now = monotonicMs()
    const { user, system } = process.cpuUsage(this.#cpu)
    const stall = now - this.#at - EVERY_MS
    // The CPU time covers all threads of the process, so it is an overestimate.
    const cpu = Math.min(stall, (user + system) / 1000)
    if (stall > this.#longestStallMs) this.#longestStallMs = stall
    if (cpu > this.#longestStallCpuMs) this.#longestStallCpuMs = cpu
    this.#at = now
    this.#cpu = process.cpuUsage()
  }
}

function tenths(ms: number): number {
  return Math.round(ms * 10) / 10
}
