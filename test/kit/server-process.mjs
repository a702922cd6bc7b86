// One server as a separate process: the events that it logs, and ways to stop it.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { supervise } from './command.mjs'
import { within } from './wait.mjs'

/** @typedef {{ readonly event: string, readonly [field: string]: unknown }} LoggedEvent One line of a server's log. */

/** COPPICE_TEST_TRACE=1 prints every event of every server on stderr. */
const TRACE = process.env['COPPICE_TEST_TRACE'] === '1'

export class ServerProcess {
  /** @type {LoggedEvent[]} The events of all runs. */
  events = []
  /** @type {number | undefined} The limit of open files in the next run. Default: that of this process. */
  openFiles
  /** @type {((event: LoggedEvent) => void) | undefined} Is called with each event. */
  onEvent
  /** @type {((line: string) => void) | undefined} Is called with each line on stderr. */
  onLine
  /** @type {string | undefined} The working directory of the next run. */
  cwd
  /** @type {string[]} The script and the arguments of the next run. */
  command
  /** Whether the next run gets its own session. */
  detached = false
  /** The Node.js of the next run. */
  node = process.execPath
  #child
  /** @type {Promise<import('./command.mjs').Ending>} */
  #ended = Promise.resolve({ code: 0, signal: null })
  #messages = ''

  /**
   * @param {{ id: string, kind: 'config' | 'replica', address: string, dataDir: string }} where
   * @param {readonly string[]} command The script and its arguments.
   */
  constructor(where, command) {
    this.id = where.id
    this.kind = where.kind
    this.address = where.address
    this.dataDir = where.dataDir
    this.command = [...command]
  }

  /** @returns {number} */
  get pid() {
    return this.#child?.pid ?? 0
  }
  get isRunning() {
    return this.#child !== undefined
  }
  /** The lines on stderr that were not log events, of all runs. */
  get stderr() {
    return this.#messages
  }

  /** Resolves once it listens. */
  async start() {
    const child = this.#spawn()
    const ready = new Promise((resolve, reject) => {
      child.once('message', () => resolve())
      child.stdout.once('data', () => resolve())
      void this.#ended.then(({ code, signal }) =>
        reject(new Error(`${this.id} ended with ${signal ?? code} before it was ready: ${this.#messages}`)),
      )
    })
    await within(`readiness of ${this.id}`, ready)
  }

  /** Runs a server that is expected to exit by itself. */
  async runToEnd() {
    const from = this.#messages.length
    this.#spawn()
    return { ...(await within(`end of ${this.id}`, this.#ended)), messages: this.#messages.slice(from) }
  }

  /** kill -9; resolves when it is gone. */
  async kill() {
    this.#child?.kill('SIGKILL')
    await this.#ended
  }
  /** Sends SIGTERM, and resolves when the server has exited. */
  async stop() {
    this.#child?.kill('SIGTERM')
    return this.#ended
  }
  signal(name) {
    this.#child?.kill(name)
  }
  /** Resolves with how it ended. */
  get ending() {
    return this.#ended
  }

  #spawn() {
    if (this.#child !== undefined) throw new Error(`${this.id} is running already`)
    const command = [this.node, ...this.command]
    if (this.openFiles !== undefined) command.unshift('sh', '-c', 'ulimit -n "$0" && exec "$@"', String(this.openFiles))
    const child = spawn(command[0], command.slice(1), {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      cwd: this.cwd,
      detached: this.detached,
      // The server then reports its readiness over the IPC channel, and stops when the channel closes.
      env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, COPPICE_FROM_DEV: '1', NO_COLOR: '1' },
    })
    this.#child = child
    createInterface({ input: child.stderr }).on('line', (line) => this.#onLine(line))
    child.once('close', () => (this.#child = undefined))
    this.#ended = supervise(child)
    return child
  }

  #onLine(line) {
    this.onLine?.(line)
    const event = line.startsWith('{') ? JSON.parse(line) : undefined
    if (event === undefined) this.#messages += `${line}\n`
    else if (event.event !== undefined) {
      this.events.push(event)
      if (TRACE) process.stderr.write(`${line}\n`)
      this.onEvent?.(event)
    }
  }
}
