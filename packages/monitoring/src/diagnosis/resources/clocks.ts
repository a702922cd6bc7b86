// Finds hosts whose clock differs from the median of all clocks.
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'

/**
 * A clock is reported if it is off by more than this many ms. Hosts that use NTP are within a few milliseconds of each
 * other.
 */
const APART_MS = 1_000

export function clockFindings({ servers }: InspectedCluster): Finding[] {
  const known = servers.flatMap(({ id, clockAheadMs }) => (clockAheadMs === undefined ? [] : [{ id, clockAheadMs }]))
  if (known.length === 0) return []
  // The clock of the inspecting host counts as one of the samples, with offset 0.
  const sorted = [0, ...known.map(({ clockAheadMs }) => clockAheadMs)].sort((a, b) => a - b)
  const middle = sorted[Math.floor(sorted.length / 2)]!
  const wrong = known.filter(({ clockAheadMs }) => Math.abs(clockAheadMs - middle) > APART_MS)
  if (wrong.length === 0)
    return Math.abs(middle) <= APART_MS
      ? []
      : [
          {
            name: 'clock',
            cause: `the clock of this host is ${apart(-middle)} those of the servers`,
            effect: 'Certificates and tokens may appear expired or not yet valid',
            next: 'Enable time synchronisation on this host: timedatectl set-ntp true',
          },
        ]
  const message = wrong.map(
    ({ id, clockAheadMs }) => `the clock of ${id} is ${apart(clockAheadMs - middle)} the others`,
  )
  return [
    {
      name: 'clock',
      cause: listOf(message),
      effect: 'Leases do not depend on the wall clock, but certificates, token expiry and log timestamps do',
      next: `Enable time synchronisation on the ${wrong.length === 1 ? 'host' : 'hosts'} of ${listOf(wrong.map(({ id }) => id))}: timedatectl set-ntp true`,
    },
  ]
}

function apart(ms: number): string {
  const seconds = Math.round(Math.abs(ms) / 1_000)
  const length =
    seconds < 120
      ? `${seconds} s`
      : seconds < 7_200
        ? `${Math.round(seconds / 60)} min`
        : `${Math.round(seconds / 3_600)} h`
  return `${length} ${ms > 0 ? 'ahead of' : 'behind'}`
}
