// Clocks that keep running while no Coppice process is running. They give a restarted server a lower bound for the age
// of an event. Two readings from the same boot are compared by monotonic clocks. For readings from different boots,
// only the wall clock is available.
import { readFileSync } from 'node:fs'
import type { Millis } from '@coppice/protocol'
import { bootMs, wallMs } from './timers.ts'

/** One reading of this host's clocks, which can be stored. */
export interface MachineTime {
  /** The id of the current boot, or '' if the system provides none. */
  readonly boot: string
  /**
   * The time since boot, excluding any time for which the host was suspended. The next field, `bootMs`, includes that
   * time where the system reports it. In a container, both times may count from the container's start.
   */
  readonly awakeMs: Millis
  readonly bootMs: Millis
  readonly wallMs: Millis
}

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
let boot: string | undefined

/** Reads this host's clocks. */
export function machineTime(): MachineTime {
  boot ??= readBoot()
  const awakeMs = Number(process.hrtime.bigint() / 1_000_000n)
  return { boot, awakeMs, bootMs: Math.floor(bootMs?.() ?? awakeMs), wallMs: wallMs() }
}

/** A lower bound for the time from `before` to `after`. A clock that was set back contributes nothing to the bound. */
export function msBetween(before: MachineTime, after: MachineTime): Millis {
  if (before.boot === '' || before.boot !== after.boot) return Math.max(0, after.wallMs - before.wallMs)
  return Math.max(0, after.awakeMs - before.awakeMs, after.bootMs - before.bootMs)
}

function readBoot(): string {
  try {
    return readFileSync(BOOT_ID, 'latin1').trim()
  } catch {
    // Only Linux has a boot id. Other systems use the wall clock.
    return ''
  }
}
