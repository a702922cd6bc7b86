// The processes of a demo: a cluster of `coppice dev` on free ports and in a temporary directory, and its clients.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

export class Stage {
  /** The addresses of the config servers, separated by commas. */
  config = ''
  #command
  #dir = mkdtempSync(join(tmpdir(), 'coppice-demo-'))
  #running = []
  #closing

  /** `command` is the script of the coppice command. */
  constructor(command) {
    this.#command = command
    // The user's settings could point the demo, which kills servers, at another cluster.
    for (const name of Object.keys(process.env)) if (name.startsWith('COPPICE_')) delete process.env[name]
  }

  get isClosing() {
    return this.#closing !== undefined
  }

  step(title) {
    console.log(`\n== ${title}`)
  }

  async start() {
    this.step('Starting three config servers, three replicas and a spare, each in its own process')
    const dev = this.#spawn('cluster', [this.#command, 'dev', '--port', '0', '-o', 'json'])
    this.config = JSON.parse(await dev.printed(/^\{.*"config"/)).config.join()
  }

  /** Starts a program of scripts/ in its own process. */
  client(name, script, ...args) {
    return this.#spawn(name, [join(import.meta.dirname, '..', script), '--config', this.config, ...args])
  }

  /** Resolves when the group has a new epoch. */
  async killPrimary() {
    const { epoch, primary } = await this.#coppice('status')
    this.step(`Killing the primary ${primary} of epoch ${epoch} with SIGKILL`)
    await this.#coppice('chaos', 'kill', primary)
    for (let now = { epoch }; now.epoch === epoch;) now = await this.#coppice('status')
  }

  close() {
    return (this.#closing ??= this.#stopAll())
  }

  async #stopAll() {
    for (const [i, { child }] of this.#running.entries()) child.kill(i === 0 ? 'SIGTERM' : 'SIGKILL')
    await Promise.all(this.#running.map(({ ended }) => ended))
    rmSync(this.#dir, { recursive: true, force: true })
  }

  async #coppice(...args) {
    const argv = [this.#command, ...args, '--timeout', '60s', '-o', 'json']
    return JSON.parse((await promisify(execFile)(process.execPath, argv, { cwd: this.#dir })).stdout)
  }

  #spawn(name, args) {
    const child = spawn(process.execPath, args, { cwd: this.#dir, stdio: ['ignore', 'pipe', 'pipe'] })
    const show = (line) => this.isClosing || line.startsWith('{') || console.log(`${name.padEnd(8)}| ${line}`)
    const lines = createInterface({ input: child.stdout }).on('line', show)
    createInterface({ input: child.stderr }).on('line', show)
    /** Resolves with the exit code, or with the signal that has killed the process. */
    const ended = once(child, 'close').then(([code, signal]) => {
      if (signal !== null) show(`killed by ${signal}`)
      return signal ?? code
    })
    /** Resolves with the next line that matches. */
    const printed = (pattern) =>
      new Promise((resolve, reject) => {
        lines.on('line', (line) => pattern.test(line) && resolve(line))
        void ended.then((how) => reject(new Error(`${name} ended early, with ${how}`)))
      })
    this.#running.push({ child, ended })
    return { child, ended, printed }
  }
}
