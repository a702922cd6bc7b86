// Runs a command while a lock or a leadership is held. The lock may be released only when the command and all its
// descendants have exited.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { whenAborted } from '@coppice/protocol'
import { passHangupOn } from '../base/interruption.ts'
import { noteAside } from './note-aside.ts'
import { ProcessTree, sharedGroup, type FamilyMark } from './process-tree.ts'
import { Guard, guardAhead, guardClock, type GuardOrder } from './guard.ts'

/** The exit code that a shell reports for a command that cannot be found or run. */
const EXIT_NOT_FOUND = 127
const EXIT_SIGNAL = 128
/**
 * A lock that cannot be renewed is treated as lost this long before it expires (at most an eighth of its ttl), so that
 * the command can exit gracefully.
 */
const MAX_WARNING_MS = 1_000
/**
 * The maximum time between the arrival of a terminal's signal, such as Ctrl-C, at the guard process and at this
 * process.
 */
const ECHO_MS = 150
/** How long to wait after the command has exited before reporting its child processes that are still running. */
const QUIET_MS = 1_000

/** Signals that are forwarded to the command. Without a handler, they would affect only this process. */
const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGPWR'] as const
/**
 * Signals that ask a command to exit. The others may mean anything to the command, such as reloading its configuration.
 */
const ENDING: readonly string[] = ['SIGINT', 'SIGTERM', 'SIGQUIT']

/** The lock or leadership under which the command runs. */
export interface Held {
  /** Aborted when the lock is lost. */
  readonly signal: AbortSignal
  /** The remaining time for which the lock is certainly held, in ms. */
  readonly leftMs: number
}

export interface RunOptions {
  /** A description of the lock or leadership, for messages. */
  readonly what: string
  readonly ttlMs: number
  /** The time that the command gets to exit after a termination signal, before it is killed. */
  readonly graceMs: number
  /** Added to the command's environment. */
  readonly env: Readonly<Record<string, string>>
}

export interface Ended {
  /** The exit code, as a shell would report it. */
  readonly code: number
  /** Whether the lock was lost while the command ran, so that the command was terminated. */
  readonly lost: boolean
  /** Whether this process received a termination signal. */
  readonly interrupted: boolean
}

/**
 * Runs a command while the lock is held. Resolves with undefined if the lock was lost before the command could start,
 * which can happen on a busy host.
 */
export async function runUnder(held: Held, argv: readonly string[], options: RunOptions): Promise<Ended | undefined> {
  if (held.leftMs <= 0) return undefined
  const running = new Running(held, argv, options)
  passHangupOn(true)
  try {
    return await running.ended()
  } finally {
    passHangupOn(false)
    running.close()
  }
}

class Running {
  readonly #held: Held
  readonly #options: RunOptions
  // On a terminal, the command must stay in the foreground process group to open and read the terminal.
  readonly #isOwnSession = !isatty(0)
  readonly #exit: Promise<number>
  readonly #family: ProcessTree
  readonly #guard: Guard | undefined
  readonly #mark: FamilyMark
  readonly #handlers = new Map<NodeJS.Signals, () => void>()
  readonly #stopListening: () => void
  #lookTimer: NodeJS.Timeout | undefined
  #graceTimer: NodeJS.Timeout | undefined
  #lost = false
  #interrupted = false
  #closed = false

  constructor(held: Held, argv: readonly string[], options: RunOptions) {
    this.#held = held
    this.#options = options
    // The handlers are installed before the command starts, so that no signal is missed. They run only after this
    // constructor has returned.
    for (const name of FORWARDED) this.#on(name, () => void this.#forward(name))
    this.#on('SIGCONT', () => this.#goOn())
    // Without this handler, Ctrl-Z would suspend only this process, and the command would outlive the lock.
    if (this.#isOwnSession) this.#on('SIGTSTP', () => this.#pause())
    const shared = this.#isOwnSession ? undefined : sharedGroup()
    const [file, ...args] = argv
    const tag = randomUUID()
    // Append the tag, so that a command under nested locks carries the tags of all of them.
    const tags = `${process.env['COPPICE_FAMILY'] ?? ''} ${tag}`.trim()
    const env = { ...process.env, ...options.env, COPPICE_FAMILY: tags }
    const ahead = guardAhead(tag, held.leftMs)
    const child = spawn(file!, args, { stdio: 'inherit', detached: this.#isOwnSession, env })
    this.#exit = new Promise((resolve) => {
      child.once('error', (error) => {
        noteAside(`${file} cannot be run: ${error.message}`)
        resolve(EXIT_NOT_FOUND)
      })
      child.once('exit', (code, by) => resolve(code ?? EXIT_SIGNAL + (by === null ? 0 : constants.signals[by])))
    })
    this.#mark = { pid: child.pid ?? 0, tag, shared }
    this.#family = new ProcessTree(this.#mark)
    // A command that failed to start needs no guard.
    if (child.pid !== undefined) this.#guard = new Guard(this.#family, this.#isOwnSession, this.#order())
    ahead?.end()
    this.#stopListening = whenAborted(held.signal, () => this.#look())
    this.#look()
  }

  async ended(): Promise<Ended> {
    const code = await this.#exit
    if (this.#mark.pid === 0) return { code, lost: false, interrupted: this.#interrupted }
    const from = performance.now()
    let isNotified = false
    await this.#family.gone((running) => {
      if (isNotified || performance.now() - from < QUIET_MS) return
      isNotified = true
      noteAside(
        `the command has exited; ${this.#options.what} is held until its child processes exit: pid ${running.join(', ')}`,
      )
    })
    // Check the lock again. If this process was suspended, the lock may have expired before the command exited.
    if (this.#held.leftMs <= 0) this.#lost = true
    return { code, lost: this.#lost, interrupted: this.#interrupted }
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#lookTimer)
    clearTimeout(this.#graceTimer)
    for (const [name, handler] of this.#handlers) process.off(name, handler)
    this.#stopListening()
    this.#guard?.end()
  }

  #on(name: NodeJS.Signals, handler: () => void): void {
    this.#handlers.set(name, handler)
    process.on(name, handler)
  }

  /** Checks whether the lock is still held, and schedules the next check before it can expire. */
  #look(): void {
    clearTimeout(this.#lookTimer)
    const { leftMs } = this.#held
    const warningMs = Math.min(MAX_WARNING_MS, this.#options.ttlMs / 8)
    if (leftMs <= warningMs && !this.#lost) {
      this.#lost = true
      this.#family.signal('SIGTERM')
      noteAside(`${this.#options.what} was lost; stopping the command`)
    }
    if (leftMs <= 0) this.#kill()
    else {
      this.#guard?.send(this.#order())
      const nextMs = this.#lost ? leftMs : Math.min(leftMs / 2, leftMs - warningMs)
      this.#lookTimer = setTimeout(() => this.#look(), nextMs)
    }
  }

  #order(): GuardOrder {
    return { mark: this.#mark, killAt: guardClock() + this.#held.leftMs }
  }

  // Kills the command's processes, and repeats that every 50 ms, because a process may have started another one just
  // before it died.
  #kill(): void {
    clearTimeout(this.#graceTimer)
    this.#family.signal('SIGKILL')
    this.#graceTimer = setTimeout(() => this.#kill(), 50)
  }

  async #forward(name: (typeof FORWARDED)[number]): Promise<void> {
    const isEnding = ENDING.includes(name)
    if (isEnding || (name === 'SIGHUP' && this.#lost)) this.#interrupted = true
    const wentToGroup = !this.#isOwnSession && (await this.#guard?.diedOf(name, ECHO_MS)) === true
    if (this.#closed) return
    // A signal from the terminal, such as Ctrl-C, has already reached the command, and the command decides how to
    // react. SIGTERM still starts the grace period, because no key sends SIGTERM.
    if (wentToGroup && name !== 'SIGTERM') return
    if (!wentToGroup) this.#family.signal(name)
    if (isEnding) this.#graceTimer ??= setTimeout(() => this.#kill(), this.#options.graceMs)
  }

  #pause(): void {
    this.#family.signal('SIGSTOP')
    process.kill(process.pid, 'SIGSTOP')
  }

  #goOn(): void {
    this.#look()
    if (!this.#lost) this.#family.signal('SIGCONT')
  }
}
