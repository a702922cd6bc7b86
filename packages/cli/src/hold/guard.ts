// A second process that ends a command when its holder cannot: because the holder was killed with
// -9, stands still, or is too busy. It knows until when the command may run, and is told again and
// again while that is prolonged.
import { fork, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ProcessTree, type FamilyMark } from './process-tree.js'

/** What the guard is told. */
export interface GuardOrder {
  readonly mark: FamilyMark
  /** By the clock of `guardClock`: what is held may be another's from then on. */
  readonly killAt: number
}

const PROGRAM = fileURLToPath(new URL('./guard-process.js', import.meta.url))
/** It holds next to nothing. */
const SMALL = ['--max-old-space-size=32', '--max-semi-space-size=1']

/** A clock that all processes of a machine read alike, ms. */
export function guardClock(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

/** Guards a command that is about to be started, until one runs that knows its pid. Only Linux tells who has a tag. */
export function guardAhead(tag: string, leftMs: number): Guard | undefined {
  if (process.platform !== 'linux') return undefined
  const mark = { pid: undefined, tag, shared: undefined }
  return new Guard(new ProcessTree(mark), true, { mark, killAt: guardClock() + leftMs })
}

export class Guard {
  readonly #family: ProcessTree
  readonly #isOwnSession: boolean
  #process: ChildProcess
  #order: GuardOrder
  #ended = false
  #death: { readonly by: NodeJS.Signals | null; readonly at: number } | undefined
  readonly #waiting = new Set<() => void>()

  /**
   * `isOwnSession`: of the command. Beside a command that shares a terminal's group the guard stays
   * in that group, too.
   */
  constructor(family: ProcessTree, isOwnSession: boolean, order: GuardOrder) {
    this.#order = order
    this.#family = family
    this.#isOwnSession = isOwnSession
    this.#process = this.#start()
  }

  tell(order: GuardOrder): void {
    this.#order = order
    this.#send(order)
  }

  /**
   * Whether a signal that this process got went to its whole group, as those of a terminal's keys
   * do: then the guard has died by it. Such a signal needs no forwarding.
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

  /** It is not needed any more. One that is still starting would miss a message, and take its holder for dead. */
  end(): void {
    this.#ended = true
    if (this.#process.pid !== undefined) this.#process.kill('SIGKILL')
  }

  #start(): ChildProcess {
    // The first order comes as an argument: this process may be dead before the other can listen.
    const guard = fork(PROGRAM, [JSON.stringify(this.#order)], {
      detached: this.#isOwnSession,
      execArgv: SMALL,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    guard.unref()
    guard.channel?.unref()
    if (guard.pid !== undefined) this.#family.strangers.add(guard.pid)
    guard.on('error', () => undefined) // It cannot be started, or told: the holder itself still watches over the command.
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
