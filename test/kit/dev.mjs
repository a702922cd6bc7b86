// `coppice dev` as a user starts it, in a directory of its own, on free ports.
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { COMMAND, runCommand, supervise, withoutSettings } from './command.mjs'
import { until, within } from './wait.mjs'

/** @typedef {{ id: string, address: string, pid: number }} NamedProcess */
/** @typedef {{ dev: { pid: number }, configServers: NamedProcess[], replicas: NamedProcess[] }} ClusterJson */

export class Dev {
  #command
  #child
  /** @type {Promise<import('./command.mjs').Ending>} */
  #ended = Promise.resolve({ code: 0, signal: null })
  /** The output of all runs. */
  out = ''
  /** Whether the next run gets its own process group. */
  detached = false

  /** `command`: the script of the coppice command. */
  constructor(dataDir = join(mkdtempSync(join(tmpdir(), 'coppice-dev-')), 'data'), command = COMMAND) {
    this.dataDir = dataDir
    this.#command = command
  }

  /**
   * Resolves when the cluster is ready.
   * @param {readonly string[]} [args]
   * @param {Readonly<Record<string, string>>} [settings] Environment variables for the command and its servers.
   * @param {number} [timeoutMs]
   */
  async start(args = [], settings = {}, timeoutMs) {
    const from = this.out.length
    const child = spawn(process.execPath, [this.#command, 'dev', '--data', this.dataDir, '--port', '0', ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: this.detached,
      env: { ...withoutSettings(), ...settings, NO_COLOR: '1' },
    })
    this.#child = child
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (this.out += data))
    this.#ended = supervise(child)
    let ending
    void this.#ended.then((how) => (ending = how))
    const outcome = await until(
      'ready cluster',
      () => ending ?? this.out.slice(from).includes('ready: coppice://'),
      timeoutMs,
    )
    if (outcome !== true) throw new Error(`coppice dev ended with ${outcome.signal ?? outcome.code}: ${this.out}`)
  }

  signal(name) {
    this.#child?.kill(name)
    return within('end of coppice dev', this.#ended, 30_000)
  }

  /**
   * Runs the coppice command on this cluster.
   * @param {readonly string[]} args
   * @param {import('./command.mjs').RunOptions} [options]
   */
  coppice(args, options) {
    return runCommand(['--data', this.dataDir, ...args], options)
  }

  /**
   * Runs the coppice command on this cluster and returns its stdout. Rejects if the command fails.
   * @param {string[]} args
   */
  async succeed(...args) {
    const { code, out, err } = await this.coppice(args)
    if (code !== 0) throw new Error(`coppice ${args.join(' ')} exited with ${code}: ${err}`)
    return out
  }

  get url() {
    return `coppice://${this.clusterJson.configServers.map(({ address }) => address).join()}`
  }
  /** @returns {ClusterJson} */
  get clusterJson() {
    return JSON.parse(readFileSync(join(this.dataDir, 'cluster.json'), 'utf8'))
  }
  get servers() {
    return [...this.clusterJson.configServers, ...this.clusterJson.replicas]
  }

  /** Ends whatever is left and removes the directory. */
  async remove() {
    await this.signal('SIGTERM')
    rmSync(this.dataDir, { recursive: true, force: true })
  }
}

/** Whether a process runs; one that ended and was not yet collected does not. */
export function isAlive(pid) {
  try {
    process.kill(pid, 0)
    return !readFileSync(`/proc/${pid}/stat`, 'latin1').includes(') Z ')
  } catch {
    return false
  }
}

/** Waits until none of them runs. */
export function allGone(pids) {
  return until('end of all processes', () => pids.every((pid) => !isAlive(pid)), 15_000)
}
