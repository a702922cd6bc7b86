// Clocks that run on while no process of ours does, so that a restarted server knows how long ago
// something was, at the least. Two readings of one boot are compared by clocks that nobody sets;
// across boots only the wall clock is left.
import { readFileSync } from 'node:fs'
import type { Millis } from '@coppice/protocol'
import { bootMs, wallMs } from './timers.js'

/** One look at the clocks of this machine; it can be written down. */
export interface MachineTime {
  /** Names the boot; '' where the system does not. */
  readonly boot: string
  /**
   * Since the machine started: without its sleep, and with it where the system tells. A container
   * may be told of its own start.
   */
  readonly awakeMs: Millis
  readonly bootMs: Millis
  readonly wallMs: Millis
}

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
let boot: string | undefined

/** The clocks of this machine now. */
export function machineTime(): MachineTime {
  boot ??= readBoot()
  const awakeMs = Number(process.hrtime.bigint() / 1_000_000n)
  return { boot, awakeMs, bootMs: Math.floor(bootMs?.() ?? awakeMs), wallMs: wallMs() }
}

/**
 * How long `before` was before `after`, at the least. A clock that was set back vouches for
 * nothing.
 */
export function msBetween(before: MachineTime, after: MachineTime): Millis {
  if (before.boot === '' || before.boot !== after.boot) return Math.max(0, after.wallMs - before.wallMs)
  return Math.max(0, after.awakeMs - before.awakeMs, after.bootMs - before.bootMs)
}

function readBoot(): string {
  try {
    return readFileSync(BOOT_ID, 'latin1').trim()
  } catch {
    // Only Linux has it. Elsewhere the wall clock is asked.
    return ''
  }
}
