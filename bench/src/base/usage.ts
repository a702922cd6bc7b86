// The CPU time, wake-ups and memory of a tree of processes, read from Linux's /proc.
import { readdirSync, readFileSync } from 'node:fs'

export interface Usage {
  readonly processes: number
  readonly cpuMs: number
  /** Voluntary context switches of all threads. */
  readonly wakeUps: number
  /** The proportional set size, which divides shared pages among the processes that map them. */
  readonly pssMiB: number
}

const read = (path: string): string => readFileSync(path, 'utf8')
const threadsOf = (pid: number): string[] => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`)
const field = (path: string, name: string): number =>
  Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(read(path))?.[1] ?? 0)
const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

/** The CPU time of these processes and their descendants. A process or a thread that ends meanwhile is left out. */
export function cpuMsOf(roots: readonly number[]): number {
  const threads = withDescendants(roots).flatMap((pid) => unlessEnded(() => threadsOf(pid), []))
  return sum(threads.map((thread) => unlessEnded(() => parseInt(read(`${thread}/schedstat`), 10) / 1e6, 0)))
}

/** Reads a figure from a file of /proc/PID. That of a process which has ended is 0. */
export function figureOf(pid: number, file: string, name: string): number {
  return unlessEnded(() => field(`/proc/${pid}/${file}`, name), 0)
}

function unlessEnded<T>(measure: () => T, ofEnded: T): T {
  try {
    return measure()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return ofEnded
    throw error
  }
}

/** The usage of these processes and all their descendants since they started. */
export function usageOf(roots: readonly number[]): Usage {
  const pids = withDescendants(roots)
  const threads = pids.flatMap(threadsOf)
  return {
    processes: pids.length,
    cpuMs: cpuMsOf(roots),
    wakeUps: sum(threads.map((thread) => field(`${thread}/status`, 'voluntary_ctxt_switches'))),
    pssMiB: sum(pids.map((pid) => field(`/proc/${pid}/smaps_rollup`, 'Pss') / 1024)),
  }
}

/**
 * The memory that a process and its descendants would need on a machine of their own: the anonymous memory of all, and the
 * resident files of the one that has most. They run the same program, and so share those pages.
 */
export function ownMachineMiB(root: number): number {
  const files = withDescendants([root]).map((pid) => `/proc/${pid}/status`)
  return (
    (sum(files.map((file) => field(file, 'RssAnon'))) + Math.max(...files.map((file) => field(file, 'RssFile')))) / 1024
  )
}

function withDescendants(roots: readonly number[]): number[] {
  return roots.length === 0 ? [] : [...roots, ...withDescendants(childrenOf(roots))]
}

export function childrenOf(pids: readonly number[]): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && pids.includes(parentOf(name)))
    .map(Number)
}

function parentOf(pid: string): number {
  try {
    return Number(/\) \S (\d+)/.exec(read(`/proc/${pid}/stat`))![1])
  } catch {
    // The process has exited since the directory was listed.
    return 0
  }
}
