// The faults that this benchmark injects.
import type { AtEnd } from '../base/tool.ts'
import { startProgram } from '../harness/processes.ts'
import type { Cluster } from './clusters.ts'
import { farApart, lossyLink, slowLink, type Delay } from './network.ts'

export interface Fault {
  /** A lasting fault is judged by the 99th percentile after ten seconds, and a sudden one by the longest put. */
  readonly kind: 'lasting' | 'sudden'
  /** For a fault of processes: injects it, and registers its end. */
  readonly inject?: (cluster: Cluster, atEnd: AtEnd) => void
  /** For a fault of the network: its delays. */
  readonly delay?: (cluster: Cluster) => Delay
}

export const BUSY_LOOPS = 30

/** Each loop has a session of its own, so that the scheduler does not treat them as one group. */
export function startBusyLoops(atEnd: AtEnd, count: number): void {
  for (let i = 0; i < count; i++) startProgram(atEnd, 'sh', ['-c', 'while :; do :; done'])
}

/** Stops the process for 300 ms of every 500, as on an overcommitted virtual machine. */
function stall(pid: number, atEnd: AtEnd): void {
  let timer: NodeJS.Timeout
  const step = (isStopped: boolean): void => {
    process.kill(pid, isStopped ? 'SIGSTOP' : 'SIGCONT')
    timer = setTimeout(() => step(!isStopped), isStopped ? 300 : 200)
  }
  step(true)
  atEnd(() => {
    clearTimeout(timer)
    process.kill(pid, 'SIGCONT')
  })
}

function freeze(pid: number, atEnd: AtEnd): void {
  process.kill(pid, 'SIGSTOP')
  atEnd(() => void process.kill(pid, 'SIGCONT'))
}

export const FAULTS = {
  'backup-stalls': { kind: 'lasting', inject: ({ backup }, atEnd) => stall(backup, atEnd) },
  'primary-stalls': { kind: 'lasting', inject: ({ primary }, atEnd) => stall(primary, atEnd) },
  'backup-freezes': { kind: 'sudden', inject: ({ backup }, atEnd) => freeze(backup, atEnd) },
  'backup-killed': { kind: 'sudden', inject: ({ backup }) => process.kill(backup, 'SIGKILL') },
  'primary-freezes': { kind: 'sudden', inject: ({ primary }, atEnd) => freeze(primary, atEnd) },
  'primary-killed': { kind: 'sudden', inject: ({ primary }) => process.kill(primary, 'SIGKILL') },
  'backup-link-slow': { kind: 'lasting', delay: ({ backup }) => slowLink(backup, 150) },
  'primary-link-slow': { kind: 'lasting', delay: ({ primary }) => slowLink(primary, 150) },
  'backup-link-lossy': { kind: 'lasting', delay: ({ backup }) => lossyLink(backup, 0.05) },
  'all-far-apart': { kind: 'lasting', delay: () => farApart(30, 80) },
  'all-starved': { kind: 'lasting', inject: (_, atEnd) => startBusyLoops(atEnd, BUSY_LOOPS) },
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS
export const FAULT_NAMES = Object.keys(FAULTS) as FaultName[]
