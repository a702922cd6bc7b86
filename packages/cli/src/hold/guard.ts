// The guard is a second process that stops a command when the process that holds the lock cannot do so, because that
// process was killed with SIGKILL, is suspended or is too busy. The guard knows when the lock expires, and receives a
// new deadline whenever the lock is renewed.
import { fork, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ProcessTree, type FamilyMark } from './process-tree.ts'

/** The message that the holder sends to the guard. */
export interface GuardOrder {
  readonly mark: FamilyMark
  /**
   * The time, on `guardClock`, at which the guard kills the command, because another process may hold the lock from
   * then on.
   */
  readonly killAt: number
}

const PROGRAM = fileURLToPath(new URL('./guard-process.ts', import.meta.url))
/** The guard needs very little memory. */
const SMALL = ['--max-old-space-size=32', '--max-semi-space-size=1']

/** A monotonic clock that all processes of a host share, in ms. */
export function guardClock(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

/**
 * Starts a temporary guard for a command that is about to start, to cover the time until a guard that knows the
 * command's pid takes over. The temporary guard finds the command by `tag` in its environment, which is possible only
 * on Linux.
 */
export function guardAhead(tag: string, leftMs: number): Guard | undefined {
  if (process.platform !== 'linux') return undefined
  const mark = { pid: undefined, tag, shared: undefined }
  return new Guard(new ProcessTree(mark), true, { mark, killAt: guardClock() + leftMs })
}

export class Guard {
  readonly #tree: ProcessTree
  readonly #isOwnSession: boolean
  #process: ChildProcess
  #order: GuardOrder
  #ended = false
  #death: { readonly by: NodeJS.Signals | null; readonly at: number } | undefined
  readonly #waiting = new Set<() => void>()

  /**
   * `isOwnSession` is true if the command has its own session. If the command shares the terminal's process group, the
   * guard stays in that process group too.
   */
  constructor(family: ProcessTree, isOwnSession: boolean, order: GuardOrder) {
    this.#order = order
    this.#tree = family
    this.#isOwnSession = isOwnSession
    this.#process = this.#start()
  }

  send(order: GuardOrder): void {
    this.#order = order
    this.#send(order)
  }

  /**
   * Whether the guard process died of the signal `name` at about the time when this process received the same signal.
   * If so, the signal went to the whole process group, as Ctrl-C does. The command has then received the signal too, so
   * this process must not forward it.
   */
  diedOf(name: NodeJS.Signals, withinMs: number): Promise<boolean> {
    const isOf = (): boolean =>
      this.#death !== undefined && this.#death.by === name && performance.now() - this.#death.at < withinMs
    return new Promise((resolve) => {
      const settle = (): void => {
        clearTimeout(timer)
        this.#waiting.delete(settle)
        resolve(isOf())
      }
      const timer = setTimeout(settle, withinMs)
      this.#waiting.add(settle)
      if (isOf()) settle()
    })
  }

  /**
   * Kills the guard when it is no longer needed. Sending a message would not be reliable: a guard that is still
   * starting would miss it, and would then assume that the holder has died.
   */
  end(): void {
    this.#ended = true
    if (this.#process.pid !== undefined) this.#process.kill('SIGKILL')
  }

  #start(): ChildProcess {
    // Pass the first deadline and the command's identity as an argument, because this process may die before the guard
    // can receive messages.
    const guard = fork(PROGRAM, [JSON.stringify(this.#order)], {
      detached: this.#isOwnSession,
      execArgv: SMALL,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    guard.unref()
    guard.channel?.unref()
    if (guard.pid !== undefined) this.#tree.excluded.add(guard.pid)
    guard.on('error', () => undefined) // The guard could not be started or reached; the holder still supervises the command.
    guard.once('exit', (_code, by) => {
      if (this.#ended) return
      this.#process = this.#start()
      this.#death = { by, at: performance.now() }
      for (const settle of this.#waiting) settle()
    })
    return guard
  }

  #send(order: GuardOrder): void {
    if (this.#process.connected) this.#process.send(order, () => undefined)
  }
}
