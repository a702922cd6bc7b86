// Inspects other processes by pid. Pids are reused, so a process is identified by its pid and its start time.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'

/**
 * The start time of a process, in the system's own format; undefined if there is no such process, or it is a zombie.
 */
export function startTimeOf(pid: number): string | undefined {
  if (pid <= 0) return undefined
  return process.platform === 'linux' ? fromProc(pid) : startTimeFromPs(pid)
}

function statOf(pid: number): string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The process name in parentheses may contain any character. The fields after the last parenthesis can be split
    // safely, and begin with field 3.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  } catch {
    return undefined
  }
}

function fromProc(pid: number): string | undefined {
  const fields = statOf(pid)
  return fields === undefined || fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19]
}

/** `ps` prints the time in the caller's time zone and language, so both are fixed. */
export function startTimeFromPs(pid: number): string | undefined {
  try {
    const env = { ...process.env, TZ: 'UTC0', LC_ALL: 'C' }
    const text = execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { env, stdio: ['ignore', 'pipe', 'ignore'] })
    return text.toString().trim() || undefined
  } catch {
    return undefined
  }
}

/** Whether a process with this pid and this start time is running. */
export function isRunning({ pid, startTime }: { readonly pid: number; readonly startTime: string }): boolean {
  return pid > 0 && startTime !== '' && startTimeOf(pid) === startTime
}

/**
 * The process state on Linux: R running, S sleeping, D waiting for a disk, T stopped by a signal, t stopped by a
 * debugger.
 */
export function stateOf(pid: number): string | undefined {
  return process.platform === 'linux' ? statOf(pid)?.[0] : undefined
}

/** Whether the process was stopped by SIGSTOP. */
export function isPaused(pid: number): boolean {
  return stateOf(pid) === 'T'
}

/** Whether the process's initial environment contains this text; false if the system does not expose it. */
export function hasInEnvironment(pid: number, text: string): boolean {
  try {
    return process.platform === 'linux' && readFileSync(`/proc/${pid}/environ`).includes(text)
  } catch {
    return false
  }
}

// The length of a clock tick in /proc. Linux has 100 ticks a second on every platform that Node runs on.
const MS_PER_TICK = 10

/** The CPU time that the process has used so far, in ms, or undefined if the system does not report it. */
export function cpuMsOf(pid: number): number | undefined {
  const fields = process.platform === 'linux' ? statOf(pid) : undefined
  return fields === undefined ? undefined : (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK
}

/** A process as a line of the system's table. */
export interface ProcessLine {
  readonly pid: number
  readonly parent: number
  readonly group: number
  /** The process's session id, or 0 if the system does not report it. */
  readonly session: number
}

/** All running processes, without zombies. Windows has neither /proc nor ps, so none is known there. */
export function allProcesses(): ProcessLine[] {
  if (process.platform === 'win32') return []
  return process.platform === 'linux' ? allFromProc() : allFromPs()
}

/**
 * The maximum number of times that /proc is listed in one call, so that a host that starts processes continuously
 * cannot keep the caller in the loop forever.
 */
const MAX_LISTINGS = 100

function allFromProc(): ProcessLine[] {
  const lines: ProcessLine[] = []
  const seen = new Set<number>()
  // If a listed process has already exited, it may have started another process first. List /proc again to find that
  // process.
  for (let listings = 0, someEnded = true; someEnded && listings < MAX_LISTINGS; listings++) {
    someEnded = false
    for (const pid of readdirSync('/proc').map(Number)) {
      if (!Number.isInteger(pid) || seen.has(pid)) continue
      seen.add(pid)
      const fields = statOf(pid)
      if (fields === undefined || fields[0] === 'Z' || fields[0] === 'X') someEnded = true
      else lines.push({ pid, parent: Number(fields[1]), group: Number(fields[2]), session: Number(fields[3]) })
    }
  }
  return lines
}

function allFromPs(): ProcessLine[] {
  const text = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,pgid=,stat='], { stdio: ['ignore', 'pipe', 'ignore'] })
  return text
    .toString()
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields.length >= 4 && !fields[3]!.startsWith('Z'))
    .map(([pid, parent, group]) => ({ pid: Number(pid), parent: Number(parent), group: Number(group), session: 0 }))
}
