// Runs a command for as long as something is held. It is over when the command and all that it
// started have ended: only then may what was held be given back.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { passHangupOn } from '../base/interruption.js'
import { noteAside } from '../base/output.js'
import { ProcessTree, sharedGroup, type FamilyMark } from './process-tree.js'
import { Guard, guardAhead, guardClock, type GuardOrder } from './guard.js'

/** As a shell reports a command that cannot be found or run. */
const EXIT_NOT_FOUND = 127
const EXIT_SIGNAL = 128
/**
 * What cannot be renewed is given up so long before its end (or an eighth of its ttl), so that the
 * command can still end in order.
 */
const MAX_WARNING_MS = 1_000
/** A terminal's signal reaches the guard together with this process. */
const ECHO_MS = 150
/** Before it is said who is waited for. */
const QUIET_MS = 1_000

/** Passed on to the command; each of them would end this process alone. */
const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGPWR'] as const
/**
 * Those that tell a command to end. Others may mean anything to it, such as to read its settings
 * again.
 */
const ENDING: readonly string[] = ['SIGINT', 'SIGTERM', 'SIGQUIT']

/** What the command runs under: a lock, or a leadership's. */
export interface Held {
  /** Aborted when it is lost. */
  readonly signal: AbortSignal
  /** For how many ms it is certainly held, as far as is known now. */
  readonly leftMs: number
}

export interface RunOptions {
  /** What is held, for messages. */
  readonly what: string
  readonly ttlMs: number
  /** A command that was told to end has so long, then it is killed. */
  readonly graceMs: number
  /** Added to the command's environment. */
  readonly env: Readonly<Record<string, string>>
}

export interface Ended {
  /** As a shell would report it. */
  readonly code: number
  /** What was held was lost while it ran, and it was ended for that. */
  readonly lost: boolean
  /** It was told to end by a signal to this process. */
  readonly interrupted: boolean
}

/** Undefined: it was lost before the command could begin, on a machine that has much to do. */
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
  // On a terminal it must stay in the group of the foreground to read from it, and to open it.
  readonly #isOwnSession = !isatty(0)
  readonly #exit: Promise<number>
  readonly #family: ProcessTree
  readonly #guard: Guard | undefined
  readonly #mark: FamilyMark
  readonly #handlers = new Map<NodeJS.Signals, () => void>()
  readonly #onAbort = (): void => this.#look()
  #lookTimer: NodeJS.Timeout | undefined
  #graceTimer: NodeJS.Timeout | undefined
  #lost = false
  #interrupted = false
  #closed = false

  constructor(held: Held, argv: readonly string[], options: RunOptions) {
    this.#held = held
    this.#options = options
    // Before there is a command: none may miss a signal. They are called when all below is done.
    for (const name of FORWARDED) this.#on(name, () => void this.#forward(name))
    this.#on('SIGCONT', () => this.#goOn())
    // Without it Ctrl-Z would stop this process alone, and the command would outlive what is held.
    if (this.#isOwnSession) this.#on('SIGTSTP', () => this.#pause())
    const shared = this.#isOwnSession ? undefined : sharedGroup()
    const [file, ...args] = argv
    const tag = randomUUID()
    // Under several locks it belongs to the family of each.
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
    // A command that cannot be run has nothing to guard.
    if (child.pid !== undefined) this.#guard = new Guard(this.#family, this.#isOwnSession, this.#order())
    ahead?.end()
    held.signal.addEventListener('abort', this.#onAbort)
    this.#look()
  }

  async ended(): Promise<Ended> {
    const code = await this.#exit
    if (this.#mark.pid === 0) return { code, lost: false, interrupted: this.#interrupted }
    const from = performance.now()
    let told = false
    await this.#family.gone((running) => {
      if (told || performance.now() - from < QUIET_MS) return
      told = true
      noteAside(`the command has ended; ${this.#options.what} is kept for what it started: pid ${running.join(', ')}`)
    })
    // It may have ended after that, while this process stood still.
    if (this.#held.leftMs <= 0) this.#lost = true
    return { code, lost: this.#lost, interrupted: this.#interrupted }
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#lookTimer)
    clearTimeout(this.#graceTimer)
    for (const [name, handler] of this.#handlers) process.off(name, handler)
    this.#held.signal.removeEventListener('abort', this.#onAbort)
    this.#guard?.end()
  }

  #on(name: NodeJS.Signals, handler: () => void): void {
    this.#handlers.set(name, handler)
    process.on(name, handler)
  }

  /** Looks whether it is still held, and again before that can have changed. */
  #look(): void {
    clearTimeout(this.#lookTimer)
    const { leftMs } = this.#held
    const warningMs = Math.min(MAX_WARNING_MS, this.#options.ttlMs / 8)
    if (leftMs <= warningMs && !this.#lost) {
      this.#lost = true
      this.#family.signal('SIGTERM')
      noteAside(`${this.#options.what} was lost; ending the command`)
    }
    if (leftMs <= 0) this.#kill()
    else {
      this.#guard?.tell(this.#order())
      const nextMs = this.#lost ? leftMs : Math.min(leftMs / 2, leftMs - warningMs)
      this.#lookTimer = setTimeout(() => this.#look(), nextMs)
    }
  }

  #order(): GuardOrder {
    return { mark: this.#mark, killAt: guardClock() + this.#held.leftMs }
  }

  // Again and again: one that is killed may just have started another.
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
    // The keys of a terminal signal the whole group. What they mean is the command's to say; SIGTERM comes from no key.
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
