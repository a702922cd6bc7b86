// One server process of a dev cluster, or of a machine. A channel tells it when its parent is gone,
// however that died. It is started again when it dies, unless `chaos kill --no-restart` holds it
// down.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import { backoffMs } from '@coppice/protocol'
import type { Keeper } from '@coppice/lookout'
import { isPaused, startTimeOf } from './processes.js'
import { answerChild, FROM_DEV, type FromChild } from './parent.js'

export interface ChildOptions {
  readonly id: string
  /** Who started it, and does what people ask for on its page. */
  readonly keeper: Keeper
  /** The file that runs the coppice command. */
  readonly commandFile: string
  /** Arguments of the coppice command. */
  readonly args: readonly string[]
  /** Its logs are appended here; none: they go where those of this process go. */
  readonly logFile?: string
  /**
   * Pause before a dead one is started again, ms; one that ended in order (SIGTERM) is started
   * again at once.
   */
  readonly restartMs: number
  /** Whether it must stay down for now; default: never. */
  readonly isHeld?: () => boolean
  /** It was started, is ready, or has ended; `pid` 0 when it is down. */
  readonly onChange: (what: 'started' | 'ready' | 'ended' | 'died' | 'held', detail: string) => void
}

const MAX_RESTART_MS = 30_000
const HELD_POLL_MS = 300
const TERM_GRACE_MS = 8_000
const LOG_TAIL_BYTES = 4_096
/** How a failure begins: as the command says it, or as Node tells what nobody has caught. */
const FAILURE = /^(error: |[A-Z]\w*Error\b)/
/** What is no reason: log lines, advice on the command's use, stacks, and Node's farewell. */
const BESIDE = /^([{(]|\s+at |Node\.js v|$)/
/**
 * The state lies in glibc's memory: in large pages a look-up among a million keys takes a fifth
 * less (Linux; others do not know it).
 */
const LARGE_PAGES = 'glibc.malloc.hugetlb=1'

export class Child {
  readonly id: string
  pid = 0
  startTime = ''
  readonly #options: ChildOptions
  #process: ChildProcess | undefined
  #timer: NodeJS.Timeout | undefined
  #stopping = false
  #failures = 0
  #isReady = false

  constructor(options: ChildOptions) {
    this.id = options.id
    this.#options = options
  }

  /** Resolves when it is ready; rejects with its last words when it ends before that. */
  start(): Promise<void> {
    const { commandFile, args, keeper, logFile, onChange } = this.#options
    return new Promise((resolve, reject) => {
      const log = logFile === undefined ? 2 : openSync(logFile, 'a')
      const logFrom = logFile === undefined ? 0 : statSync(logFile).size
      // Its own session: Ctrl-C on the terminal reaches only the parent, which stops everything in
      // order.
      const child = spawn(process.execPath, [commandFile, ...args], {
        detached: true,
        stdio: ['ignore', log, log, 'ipc'],
        env: { GLIBC_TUNABLES: LARGE_PAGES, ...process.env, [FROM_DEV]: keeper.by },
      })
      if (logFile !== undefined) closeSync(log)
      this.#process = child
      this.pid = child.pid ?? 0
      this.startTime = startTimeOf(this.pid) ?? ''
      this.#isReady = false
      onChange('started', '')
      child.on('message', (said: FromChild) => {
        if (!('ready' in said)) return answerChild(child, said, keeper.carryOut)
        this.#isReady = true
        this.#failures = 0
        onChange('ready', '')
        resolve()
      })
      child.once('error', reject)
      child.once('exit', (code, signal) => {
        const how = signal ?? `exit code ${code}`
        const said = logFile === undefined || signal !== null ? undefined : lastWords(logFile, logFrom)
        this.#onExit(said === undefined ? how : `${how}: ${said}`, code === 0 && this.#isReady)
        if (!this.#isReady) reject(new Error(said ?? `${this.id} ended with ${how}`))
      })
    })
  }

  /**
   * Ends it, politely first: by the signal of a terminal when all of the cluster ends, by SIGTERM
   * when its group goes on without it.
   */
  async stop(signal: 'SIGINT' | 'SIGTERM' = 'SIGINT'): Promise<void> {
    this.#stopping = true
    clearTimeout(this.#timer)
    const child = this.#process
    if (child === undefined) return
    const ended = new Promise((resolve) => child.once('exit', resolve))
    if (isPaused(this.pid)) child.kill('SIGCONT')
    child.kill(signal)
    const timer = setTimeout(() => child.kill('SIGKILL'), TERM_GRACE_MS)
    await ended
    clearTimeout(timer)
  }

  #onExit(how: string, inOrder: boolean): void {
    this.#process = undefined
    this.pid = 0
    this.startTime = ''
    if (this.#stopping) return
    if (!this.#isReady) this.#failures++
    this.#options.onChange(inOrder ? 'ended' : 'died', how)
    if (inOrder) return this.#later(0)
    const { restartMs } = this.#options
    this.#later(backoffMs(this.#failures, restartMs, Math.max(restartMs, MAX_RESTART_MS)))
  }

  #later(ms: number): void {
    this.#timer = setTimeout(() => {
      if (this.#stopping) return
      if (this.#options.isHeld?.() === true) {
        this.#options.onChange('held', '')
        this.#whileHeld()
      } else this.start().catch(() => undefined)
    }, ms)
  }

  #whileHeld(): void {
    this.#timer = setTimeout(() => {
      if (this.#stopping) return
      if (this.#options.isHeld?.() === true) this.#whileHeld()
      else this.start().catch(() => undefined)
    }, HELD_POLL_MS)
  }
}

/** Why a server has ended, as it says to people, in one line. */
function lastWords(logFile: string, from: number): string | undefined {
  const log = readFileSync(logFile)
    .subarray(Math.max(from, statSync(logFile).size - LOG_TAIL_BYTES))
    .toString()
  const lines = log.split('\n').filter((line) => !BESIDE.test(line))
  const begin = lines.findLastIndex((line) => FAILURE.test(line))
  if (begin === -1) return undefined
  const words = lines.slice(begin).map((line) => line.trim())
  return words.join(' ').replace(/^error: /, '')
}
