// One server process of a dev cluster or a host. The server detects the exit of its parent through an IPC channel. A
// server that dies is restarted, unless `chaos kill --no-restart` keeps it down.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import { backoffMs } from '@coppice/protocol'
import type { ServerSupervisor } from '@coppice/monitoring'
import { isPaused, startTimeOf } from './processes.ts'
import { answerChild, FROM_DEV, type FromChild } from './parent.ts'

export interface ChildOptions {
  readonly id: string
  /**
   * The supervisor that starts the server. The supervisor also carries out the admin actions that users request on the
   * server's dashboard.
   */
  readonly supervisor: ServerSupervisor
  /** The file that runs the coppice command. */
  readonly commandFile: string
  /** Arguments of the coppice command. */
  readonly args: readonly string[]
  /** The file to which the server's logs are appended. Default: the output of this process. */
  readonly logFile?: string
  /**
   * The delay before a dead server is restarted, in ms. A server that stopped gracefully (SIGTERM) is restarted
   * immediately.
   */
  readonly restartMs: number
  /** Whether the server must not be restarted for now. By default it is always restarted. */
  readonly isHeld?: () => boolean
  /** Called when the process has started, is ready, or has exited. `pid` is 0 while it is down. */
  readonly onChange: (what: 'started' | 'ready' | 'ended' | 'died' | 'held', detail: string) => void
}

const MAX_RESTART_MS = 30_000
const HELD_POLL_MS = 300
/** The time that a server gets to stop. */
export const TERM_GRACE_MS = 8_000
/** The part of that time for which a server waits, after SIGTERM, until the cluster continues without it. */
export const LEAVE_MS = 5_000
const LOG_TAIL_BYTES = 4_096
/** The start of a failure message, from the command or from an uncaught error. */
const FAILURE = /^(error: |[A-Z]\w*Error\b)/
/** Lines that are not a failure message: log lines, usage hints, stack frames and Node's version line. */
const BESIDE = /^([{(]|\s+at |Node\.js v|$)/
/**
 * Settings of glibc's allocator, which other systems ignore. With huge pages, a lookup among a million keys takes a fifth
 * less time. With an arena for each thread, every thread of V8's compiler would keep the most memory that it ever used.
 */
const MALLOC_SETTINGS = 'glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1'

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

  /** Resolves when the server is ready. Rejects with its error message if it exits before that. */
  start(): Promise<void> {
    const { commandFile, args, supervisor, logFile, onChange } = this.#options
    return new Promise((resolve, reject) => {
      const log = logFile === undefined ? 2 : openSync(logFile, 'a')
      const logFrom = logFile === undefined ? 0 : statSync(logFile).size
      // The child gets its own session, so Ctrl-C reaches only the parent, which stops the servers in order.
      const child = spawn(process.execPath, [commandFile, ...args], {
        detached: true,
        stdio: ['ignore', log, log, 'ipc'],
        env: { GLIBC_TUNABLES: MALLOC_SETTINGS, ...process.env, [FROM_DEV]: supervisor.by },
      })
      if (logFile !== undefined) closeSync(log)
      this.#process = child
      this.pid = child.pid ?? 0
      this.startTime = startTimeOf(this.pid) ?? ''
      this.#isReady = false
      onChange('started', '')
      child.on('message', (received: FromChild) => {
        if (!('ready' in received)) return answerChild(child, received, supervisor.carryOut)
        this.#isReady = true
        this.#failures = 0
        onChange('ready', '')
        resolve()
      })
      child.once('error', reject)
      child.once('exit', (code, signal) => {
        const how = signal ?? `exit code ${code}`
        const received = logFile === undefined || signal !== null ? undefined : lastErrorIn(logFile, logFrom)
        this.#onExit(received === undefined ? how : `${how}: ${received}`, code === 0 && this.#isReady)
        if (!this.#isReady) reject(new Error(received ?? `${this.id} exited with ${how}`))
      })
    })
  }

  /**
   * Stops the server with `signal`, and kills it if it does not exit in time. Use SIGINT when the whole cluster stops,
   * and SIGTERM when the server's group continues without this server.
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
    if (inOrder) return this.startAfter(0)
    const { restartMs } = this.#options
    this.startAfter(backoffMs(this.#failures, restartMs, Math.max(restartMs, MAX_RESTART_MS)))
  }

  /** Starts the server after `ms`, unless it is stopped or held by then. */
  startAfter(ms: number): void {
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

/** The reason why a server has exited, in one line from its output. */
function lastErrorIn(logFile: string, from: number): string | undefined {
  const log = readFileSync(logFile)
    .subarray(Math.max(from, statSync(logFile).size - LOG_TAIL_BYTES))
    .toString()
  const lines = log.split('\n').filter((line) => !BESIDE.test(line))
  const begin = lines.findLastIndex((line) => FAILURE.test(line))
  if (begin === -1) return undefined
  const errorLines = lines.slice(begin).map((line) => line.trim())
  return errorLines.join(' ').replace(/^error: /, '')
}
