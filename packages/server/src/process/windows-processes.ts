// The process table of Windows, which has neither /proc nor ps. PowerShell is part of every supported version.
import { execFileSync } from 'node:child_process'

function powerShell(script: string): string {
  const args = ['-NoProfile', '-NonInteractive', '-Command', script]
  return execFileSync('powershell.exe', args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    windowsHide: true,
  })
}

/** Undefined when there is no such process, or it belongs to another user. */
export function windowsStartTimeOf(pid: number): string | undefined {
  try {
    // Check first that the process exists. This check is fast, whereas starting PowerShell is slow.
    process.kill(pid, 0)
    return powerShell(`(Get-Process -Id ${pid} -ErrorAction Stop).StartTime.ToFileTimeUtc()`).trim() || undefined
  } catch {
    return undefined
  }
}

/** Windows has no process groups or sessions in the sense of POSIX, so both are 0. */
export function windowsProcesses(): { pid: number; parent: number; group: number; session: number }[] {
  const table = powerShell(
    `Get-CimInstance Win32_Process | ForEach-Object { $_.ProcessId, $_.ParentProcessId -join ' ' }`,
  )
  return [...table.matchAll(/^(\d+) (\d+)/gm)].map(([, pid, parent]) => ({
    pid: Number(pid),
    parent: Number(parent),
    group: 0,
    session: 0,
  }))
}
