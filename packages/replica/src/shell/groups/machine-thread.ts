// A worker thread for the cores of groups whose machines are in another process, and the supervision of that process.
// A thread serves one group, or all groups that share a process.
import { readFileSync } from 'node:fs'
import { MessageChannel, Worker, type MessagePort } from 'node:worker_threads'
import { clearInterval, setInterval, type Timer } from '@coppice/runtime'
import { HELD, PID, STOPPED, WAITS, type GroupInThread } from './thread-messages.ts'

/** The interval at which the main thread checks whether the worker thread has waited for a machine. */
const CHECK_MS = 150
/** A process that uses this many clock ticks of 10 ms between two checks is busy. */
const BUSY_TICKS = 2
/** A process that is found stopped in this many checks in a row, and has not run in between, is replaced. */
const MAX_STOPPED_CHECKS = 20

/** A group, as its thread's supervisor sees it. */
export interface ThreadMember extends Pick<GroupInThread, 'machine' | 'pulsed'> {
  /** Called after each interval in which the thread has waited for a machine, even for that of another group. */
  onWaited(isBusy: boolean, heldMs: number): void
  onFailed(error: Error): void
}

const threads = new Set<MachineThread>()
let shared: MachineThread | undefined

/** The process cannot exit while one of its threads is blocked. */
function leaveAll(): void {
  for (const thread of threads) thread.leaveAll()
}

export class MachineThread {
  readonly #worker: Worker
  readonly #timer: Timer
  readonly #members = new Map<ThreadMember, { readonly cells: Int32Array; waits: number }>()
  #process = { pid: 0, ticks: 0, stoppedChecks: 0 }

  /** Returns the thread for a machine. */
  static for({ module, isShared }: ThreadMember['machine']): MachineThread {
    return isShared ? (shared ??= new MachineThread(module)) : new MachineThread(module)
  }

  private constructor(module: string) {
    this.#worker = new Worker(new URL(module)).on('error', (error: Error) => {
      if (shared === this) shared = undefined
      for (const member of this.#members.keys()) member.onFailed(error)
    })
    this.#timer = setInterval(() => this.#check(), CHECK_MS).unref()
    if (threads.size === 0) process.on('exit', leaveAll)
    threads.add(this)
  }

  /** Returns the port for the group's messages. */
  join(member: ThreadMember): MessagePort {
    const { port1, port2: port } = new MessageChannel()
    const cells = new Int32Array(new SharedArrayBuffer(16))
    const { machine, pulsed } = member
    this.#members.set(member, { cells, waits: 0 })
    this.#worker.postMessage({ machine, pulsed, cells, port } satisfies GroupInThread, [port])
    return port1
  }

  /** Ends the group's current wait, and makes its later ones fail. The thread ends once its ports are closed. */
  leave(member: ThreadMember): void {
    const { cells } = this.#members.get(member) ?? {}
    if (cells === undefined) return
    this.#members.delete(member)
    Atomics.store(cells, STOPPED, 1)
    if (Atomics.load(cells, WAITS) & 1) kill(Atomics.load(cells, PID))
    if (this.#members.size > 0) return
    if (shared === this) shared = undefined
    threads.delete(this)
    if (threads.size === 0) process.off('exit', leaveAll)
    clearInterval(this.#timer)
    this.#worker.postMessage(null, [])
    this.#worker.unref()
  }

  leaveAll(): void {
    for (const member of this.#members.keys()) this.leave(member)
  }

  #check(): void {
    let pid = 0
    for (const known of this.#members.values()) {
      const waits = Atomics.load(known.cells, WAITS)
      const isWaiting = (waits & 1) === 1
      if (isWaiting || (pid === 0 && waits !== known.waits)) pid = Atomics.load(known.cells, PID)
      known.waits = waits
    }
    if (pid === 0) return
    const isBusy = this.#inspect(pid)
    const heldMs = Math.max(...[...this.#members.values()].map(({ cells }) => Atomics.exchange(cells, HELD, 0)))
    for (const member of this.#members.keys()) member.onWaited(isBusy, heldMs)
  }

  /**
   * Returns whether the process has been busy since the last check. Kills a process that stays stopped, because its
   * limits are stopped with it. Where the system does not describe its processes, they always count as busy.
   */
  #inspect(pid: number): boolean {
    const stat = statOf(pid)
    if (stat === undefined) return true
    const last = this.#process.pid === pid ? this.#process : { ticks: 0, stoppedChecks: 0 }
    const stoppedChecks = stat.isStopped && stat.ticks === last.ticks ? last.stoppedChecks + 1 : 0
    this.#process = { pid, ticks: stat.ticks, stoppedChecks }
    if (stoppedChecks === MAX_STOPPED_CHECKS) kill(pid)
    return stat.ticks - last.ticks >= BUSY_TICKS
  }
}

/** Returns the state and the CPU time of a process, or undefined if it has ended or the system is not Linux. */
function statOf(pid: number): { readonly isStopped: boolean; readonly ticks: number } | undefined {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch {
    return undefined
  }
  // The fields after the program's name begin with the state. The 12th and 13th are the user and the system time.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  return { isStopped: fields[0] === 'T', ticks: Number(fields[11]) + Number(fields[12]) }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
