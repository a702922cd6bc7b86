// Tracks all processes that a command has started, as far as the operating system allows. A lock is released only when
// none of them is running.
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { allProcesses, hasInEnvironment, type ProcessLine } from '@coppice/server/internal/process'

/** Identifies the processes of a command. It is plain data, so that it can be sent to the guard process. */
export interface FamilyMark {
  /** The pid of the command. Undefined before it has started, when only the tag identifies it. */
  readonly pid: number | undefined
  /** A unique string in the command's environment, which its descendants inherit. */
  readonly tag?: string
  /**
   * Set if the command shares the terminal's foreground process group. `starter` is the command's parent, and `others`
   * are the processes that were in that process group before the command started. Undefined if the command has its own
   * session; all processes of that session then belong to the command.
   */
  readonly shared: { readonly group: number; readonly starter: number; readonly others: readonly number[] } | undefined
}

const POLL_MS = 20
const MAX_POLL_MS = 200

/** Records the members of this process's own process group, before a command is started in that process group. */
export function sharedGroup(): NonNullable<FamilyMark['shared']> {
  const all = allProcesses()
  const group = all.find(({ pid }) => pid === process.pid)?.group ?? 0
  const others = all.filter((each) => each.group === group && each.pid !== process.pid).map(({ pid }) => pid)
  return { group, starter: process.pid, others }
}

export class ProcessTree {
  /** The guard processes, which would otherwise be mistaken for processes of the command. */
  readonly excluded = new Set<number>()
  readonly #mark: FamilyMark
  /**
   * The process groups that the command's processes have created, as `timeout` does, apart from the terminal's
   * foreground group. An orphaned process counts as part of the command if it is in one of these process groups.
   */
  #groups: ReadonlySet<number>

  constructor(mark: FamilyMark) {
    this.#mark = mark
    this.#groups = new Set(mark.pid === undefined ? [] : [mark.pid])
  }

  /** Returns the pids of the command's running processes. */
  running(): number[] {
    const { pid, shared } = this.#mark
    if (pid === undefined) return allProcesses().flatMap((each) => (this.#hasTag(each.pid) ? [each.pid] : []))
    // 0 is not a valid pid. As a group or session id, it would match kernel processes or processes from outside a
    // container.
    if (pid <= 0) return []
    if (process.platform === 'win32') return isThere(pid) ? [pid] : []
    const all = allProcesses()
    if (shared === undefined)
      return all.filter((each) => each.session === pid || each.group === pid).map((each) => each.pid)
    const byPid = new Map(all.map((each) => [each.pid, each]))
    const session = byPid.get(process.pid)?.session
    const ours = all.filter((each) => each.session === session && (this.#isOurs(each, byPid) || this.#hasTag(each.pid)))
    this.#groups = new Set(ours.map(({ group }) => group).filter((group) => group !== shared.group))
    return ours.map((each) => each.pid)
  }

  #hasTag(pid: number): boolean {
    const { tag } = this.#mark
    return tag !== undefined && hasInEnvironment(pid, tag)
  }

  // Whether the process descends from the command, or is an orphan that appeared in the shared process group after the
  // command started.
  #isOurs(line: ProcessLine, byPid: ReadonlyMap<number, ProcessLine>): boolean {
    const { group, starter, others } = this.#mark.shared!
    for (let at: ProcessLine | undefined = line; at !== undefined && at.pid > 1; at = byPid.get(at.parent)) {
      if (at.pid === this.#mark.pid || this.#groups.has(at.group)) return true
      if (at.pid === starter || at.pid === process.pid || others.includes(at.pid)) return false
      if (this.excluded.has(at.pid)) return false
    }
    return group > 0 && line.group === group
  }

  /**
   * Sends a signal to all processes of the command. SIGTERM, SIGHUP and SIGINT are followed by SIGCONT, because a
   * stopped process cannot act on them until it continues.
   */
  signal(name: NodeJS.Signals): void {
    const { pid: command = 0 } = this.#mark
    if (process.platform === 'win32' && command > 0) return endTree(command)
    for (const pid of this.running()) {
      send(pid, name)
      if (name === 'SIGTERM' || name === 'SIGHUP' || name === 'SIGINT') send(pid, 'SIGCONT')
    }
  }

  /** Resolves when all processes have exited. `onWait` is called periodically with those that still run. */
  async gone(onWait: (running: readonly number[]) => void = () => undefined): Promise<void> {
    for (let waitMs = POLL_MS; ; waitMs = Math.min(waitMs * 1.5, MAX_POLL_MS)) {
      const running = this.running()
      if (running.length === 0) return
      onWait(running)
      await sleep(waitMs)
    }
  }
}

function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

function send(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch {
    // The process has already exited.
  }
}

// Windows has no signals, so the process and its descendants are killed at once.
function endTree(pid: number): void {
  try {
    execFileSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' })
  } catch {
    // The process has already exited.
  }
}
