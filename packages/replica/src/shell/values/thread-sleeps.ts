// Tells a slow disk from a busy host. Preemption, page faults and a busy hypervisor delay a read as a disk does, and moving
// such reads to the thread pool would multiply their cost. Only a read that waits for the disk puts its thread to sleep.
import { openSync, readSync } from 'node:fs'

const FIELD = '\nvoluntary_ctxt_switches:'
const MAX_DIGITS = 24
/** A sample costs as much as several reads, so it serves those that begin within this time and in the same turn. */
const SAMPLE_VALID_MS = 2
/** Sampling ends after this many samples without a delayed read. The next delay counts as the disk's, and resumes it. */
const MAX_UNUSED_SAMPLES = 64

const status = Buffer.alloc(8_192)
/** The file stays open for all groups of the process. It is null if the system has none. */
let statusFile: number | null | undefined

export class ThreadSleeps {
  #sampledAt = -Infinity
  /** Zero if the count is unknown. */
  #sleeps = 0
  #unusedSamples = 0

  /** The event loop sleeps between its turns. */
  beforeRead(now: number, isFirstOfTurn: boolean): void {
    if (!isFirstOfTurn && now - this.#sampledAt <= SAMPLE_VALID_MS) return
    this.#sampledAt = now
    this.#unusedSamples++
    this.#sleeps = this.#unusedSamples > MAX_UNUSED_SAMPLES ? 0 : countSleeps()
  }

  /** Returns false only if the thread has certainly not slept during the last read. */
  mayHaveSlept(): boolean {
    const before = this.#sleeps
    this.#unusedSamples = 0
    this.#sleeps = countSleeps()
    return before === 0 || this.#sleeps !== before
  }
}

/** Returns 0 if the system does not count them. */
function countSleeps(): number {
  if (statusFile === undefined) statusFile = openStatus()
  if (statusFile === null) return 0
  const length = readSync(statusFile, status, 0, status.length, 0)
  const at = status.lastIndexOf(FIELD, length, 'latin1')
  return at < 0 ? 0 : parseInt(status.toString('latin1', at + FIELD.length, at + FIELD.length + MAX_DIGITS))
}

function openStatus(): number | null {
  try {
    return openSync('/proc/thread-self/status', 'r')
  } catch {
    // Only Linux has this file, and a sandbox may hide it. Every delay then counts as the disk's.
    return null
  }
}
