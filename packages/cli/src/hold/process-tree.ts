// All processes that a command has started, as far as the system can tell: what is held is given
// back only when none of them runs.
import { execFileSync } from 'node:child_process'
import { allProcesses, hasInEnvironment, type ProcessLine } from '@coppice/server/internal/process'

/** How to find a command's processes; plain data, so that the guard can look for them too. */
export interface FamilyMark {
  /** The command itself. Undefined: it was not started yet, so only the tag tells. */
  readonly pid: number | undefined
  /** A word in the environment of this command alone, which its processes inherit. */
  readonly tag?: string
  /**
   * Undefined: the command leads a session of its own, and all of that session belongs to it.
   * Otherwise it shares the group of the terminal's foreground with others: those that were there
   * before it, and the process that started it.
   */
  readonly shared: { readonly group: number; readonly starter: number; readonly others: readonly number[] } | undefined
}

const POLL_MS = 20
const MAX_POLL_MS = 200

/** What must be remembered before a command is started in the group of this process. */
export function sharedGroup(): NonNullable<FamilyMark['shared']> {
  const all = allProcesses()
  const group = all.find(({ pid }) => pid === process.pid)?.group ?? 0
  const others = all.filter((each) => each.group === group && each.pid !== process.pid).map(({ pid }) => pid)
  return { group, starter: process.pid, others }
}

export class ProcessTree {
  /**
   * Processes beside the command that do not belong to it, though they look so: those that guard
   * it.
   */
  readonly strangers = new Set<number>()
  readonly #mark: FamilyMark
  /** Groups that its processes have made beside a shared one, as `timeout` does: their orphans are known by them. */
  #groups: ReadonlySet<number>

  constructor(mark: FamilyMark) {
    this.#mark = mark
    this.#groups = new Set(mark.pid === undefined ? [] : [mark.pid])
  }

  /** Pids of those that run. */
  running(): number[] {
    const { pid, shared } = this.#mark
    if (pid === undefined) return allProcesses().flatMap((each) => (this.#hasTag(each.pid) ? [each.pid] : []))
    // 0 is no process, and as a group or session it is that of strangers: of the kernel, or from
    // outside a container.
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

  // Its parents lead to the command, or to nobody any more: an orphan in the shared group that came
  // after the command was started.
  #isOurs(line: ProcessLine, byPid: ReadonlyMap<number, ProcessLine>): boolean {
    const { group, starter, others } = this.#mark.shared!
    for (let at: ProcessLine | undefined = line; at !== undefined && at.pid > 1; at = byPid.get(at.parent)) {
      if (at.pid === this.#mark.pid || this.#groups.has(at.group)) return true
      if (at.pid === starter || at.pid === process.pid || others.includes(at.pid)) return false
      if (this.strangers.has(at.pid)) return false
    }
    return group > 0 && line.group === group
  }

  /** Sends a signal to all of them. One that stands still must go on to end by it. */
  signal(name: NodeJS.Signals): void {
    const { pid: command = 0 } = this.#mark
    if (process.platform === 'win32' && command > 0) return endTree(command)
    for (const pid of this.running()) {
      send(pid, name)
      if (name === 'SIGTERM' || name === 'SIGHUP' || name === 'SIGINT') send(pid, 'SIGCONT')
    }
  }

  /** Resolves when none runs. `onWait` is told now and then who still does. */
  async gone(onWait: (running: readonly number[]) => void = () => undefined): Promise<void> {
    for (let waitMs = POLL_MS; ; waitMs = Math.min(waitMs * 1.5, MAX_POLL_MS)) {
      const running = this.running()
      if (running.length === 0) return
      onWait(running)
      await new Promise((resolve) => setTimeout(resolve, waitMs))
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
    // It ended meanwhile.
  }
}

// Windows knows no signals: a process and what it started are ended at once.
function endTree(pid: number): void {
  try {
    execFileSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' })
  } catch {
    // It ended meanwhile.
  }
}
