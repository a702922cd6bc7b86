// Manages the processes of the cluster. A killed process is replaced by one that was started in advance, because
// starting Node and loading the program would take longer than the faults under test.
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, openSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { freeAddress } from '../../kit/index.mjs'
import { root } from '../../../scripts/setup.mjs'

const WAITING = 3
const ALARM = /"event":"(timerFailed|dataLossSuspected)"/
/** Some modules inside are CommonJS. */
const WITH_REQUIRE = `import { createRequire as makeRequire } from 'node:module'; const require = makeRequire(import.meta.url);`

export class Parts {
  #dir = mkdtempSync(join(tmpdir(), 'coppice-effects-'))
  #program = join(this.#dir, 'part.mjs')
  #log = join(this.#dir, 'log')
  #stderr = openSync(this.#log, 'a')
  #onMail
  #parts = new Map()
  #waiting = []
  /** All processes that run. */
  #children = new Set()
  #isOver = false
  configServers
  /** The processes that exited without being killed. */
  ended = []

  /** `onMail` receives each mail that the mailer sends. */
  constructor(onMail) {
    this.#onMail = onMail
  }

  /** Resolves when all processes are ready. */
  async start() {
    // A single bundle loads in a third of the time that the separate modules take.
    symlinkSync(join(root, 'node_modules'), join(this.#dir, 'node_modules'))
    await build({
      entryPoints: [join(root, 'test/soak/effects/part.mjs')],
      outfile: this.#program,
      bundle: true,
      format: 'esm',
      platform: 'node',
      target: 'node26',
      external: ['lmdb', '@node-rs/crc32'],
      banner: { js: WITH_REQUIRE },
    })
    const place = async (id) => ({ id, address: await freeAddress() })
    const configServers = await Promise.all(['c1', 'c2', 'c3'].map(place))
    const replicas = await Promise.all(['r1', 'r2', 'r3'].map(place))
    this.configServers = configServers.map(({ address }) => address)
    for (let i = 0; i < WAITING; i++) this.#waiting.push(this.#load())
    const begin = (role) => (place) =>
      this.#begin({ ...place, role, dataDir: join(this.#dir, place.id), configServers })
    await Promise.all([...configServers.map(begin('config')), ...replicas.map(begin('replica'))])
    if (this.ended.length > 0) throw new Error(`${this.ended.join('; ')}\n${this.#logTail}`)
    // The mailer becomes ready only when there is something to send.
    void begin('mailer')({ id: 'mailer' })
  }

  /** Runs the coppice command on the cluster. */
  async command(...args) {
    const command = [join(root, 'bin', 'coppice.js'), '--config', this.configServers.join(), ...args]
    const child = spawn(process.execPath, command, { stdio: ['ignore', 'inherit', 'inherit'] })
    const [code] = await once(child, 'exit')
    if (code !== 0) throw new Error(`coppice ${args.join(' ')} has failed`)
  }

  /** The ids of the processes with this role if all of them are ready, otherwise an empty list. */
  whole(role) {
    const parts = [...this.#parts.values()].filter((part) => part.role === role)
    return parts.every(({ isReady }) => isReady) ? parts.map(({ id }) => id) : []
  }

  /** Kills a process with SIGKILL, and restarts it after `downMs`. */
  kill(id, downMs) {
    const part = this.#parts.get(id)
    part.isReady = false
    part.isKilled = true
    // The process holds its port and its directory until it has exited.
    part.child.once('exit', () => setTimeout(() => void this.#begin(part.options), downMs))
    part.child.kill('SIGKILL')
  }

  /** The logged events that must never occur. */
  get alarms() {
    return this.#logged.split('\n').filter((line) => ALARM.test(line))
  }

  get #logged() {
    return readFileSync(this.#log, 'utf8')
  }

  get #logTail() {
    return this.#logged.slice(-2_000)
  }

  /** With `keeps`, the data and the log are kept for debugging, and their location is returned. */
  async end(keeps) {
    this.#isOver = true
    const gone = Array.from(this.#children, (child) => once(child, 'exit'))
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all(gone)
    if (!keeps) rmSync(this.#dir, { recursive: true })
    return this.#dir
  }

  /** Resolves with a process that is waiting for its role. */
  #load() {
    const child = fork(this.#program, { stdio: ['ignore', 'ignore', this.#stderr, 'ipc'] })
    this.#children.add(child)
    child.once('exit', () => this.#children.delete(child))
    return new Promise((resolve, reject) => {
      child.once('message', () => resolve(child))
      child.once(
        'exit',
        () => this.#isOver || reject(new Error(`a process has ended while it was loaded:\n${this.#logTail}`)),
      )
    })
  }

  /** Resolves when the process is ready or has exited. */
  async #begin(options) {
    if (this.#isOver) return
    this.#waiting.push(this.#load())
    const child = await this.#waiting.shift()
    const { id, role } = options
    const part = { id, role, options, child, isReady: false, isKilled: false }
    this.#parts.set(id, part)
    await new Promise((resolve) => {
      child.on('message', (message) => {
        if (message !== 'ready') return this.#onMail(message)
        part.isReady = true
        resolve()
      })
      child.once('exit', (code, signal) => {
        if (!part.isKilled && !this.#isOver)
          this.ended.push(`${id} has ended by itself: ${signal ?? `exit code ${code}`}`)
        resolve()
      })
      child.send(options)
    })
  }
}
