// Counts connections and messages in the kernel, so that the figures mean the same for every system. Needs `ss` (iproute2).
import { execFileSync } from 'node:child_process'

/** The number of TCP segments with data that each established socket of these processes has sent, by its addresses. */
export function segmentsBySocket(pids) {
  const flags = ['--tcp', '--info', '--processes', '--numeric', '--oneline', '--no-header', 'state', 'established']
  const lines = execFileSync('ss', flags, { encoding: 'utf8', maxBuffer: Infinity }).split('\n')
  return new Map(
    lines
      .filter((line) => pids.includes(Number(/,pid=(\d+)/.exec(line)?.[1])))
      .map((line) => [line.split(/\s+/, 4).slice(2).join(), Number(/data_segs_out:(\d+)/.exec(line)?.[1] ?? 0)]),
  )
}
