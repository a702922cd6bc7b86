// Tells whether the primary's commits wait for the network, or for disks and processors (PROTOCOL 5 R12). Distance
// delays even the fastest commit, whereas a busy host delays some commits far more than others.
import type { Millis } from '@coppice/protocol'
import { DISTANCE } from '../../tuning.ts'

export class Distance {
  /** Whether the network takes a substantial part of a commit. */
  isFar = false
  /** Whether the members are so far apart that half a round trip is worth further messages (C3). */
  isRemote = false
  /** The network's part of a commit's duration, as a moving average between 0 and 1. */
  #networkPart = 0
  /** The fastest commit of the current period, and that of the last period that had commits. */
  #fastestMs: Millis = Infinity
  #previousFastestMs: Millis = Infinity
  #periodEndsAt: Millis = -Infinity

  /** All members have stored a record after `commitMs`. The primary's own last write took `diskMs`. */
  onCommitted(now: Millis, commitMs: Millis, diskMs: Millis): void {
    if (now >= this.#periodEndsAt) {
      this.#periodEndsAt = now + DISTANCE.periodMs
      this.#previousFastestMs = this.#fastestMs
      this.#fastestMs = Infinity
    }
    this.#fastestMs = Math.min(this.#fastestMs, commitMs)
    const networkMs = Math.min(this.#fastestMs, this.#previousFastestMs) - diskMs
    const part = networkMs > 0 ? networkMs / commitMs : 0
    this.#networkPart += (part - this.#networkPart) * DISTANCE.weight
    this.isFar = this.#networkPart >= DISTANCE.farPart
    this.isRemote = this.isFar && networkMs >= DISTANCE.remoteMs
  }
}
