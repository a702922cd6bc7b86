// One host of a cluster: `coppice init`, `join` or `run` in the foreground, and its output.
import { type ChildProcess, spawn } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { COMMAND, type Ran, runNode, type RunOptions, supervise, withoutSettings } from '../../kit/command.mjs'
import { within } from '../../kit/index.mjs'

export const KILL_AT = fileURLToPath(new URL('kill-at.cjs', import.meta.url))

export class Host {
  readonly dataDir = mkdtempSync(join(tmpdir(), 'coppice-host-'))
  readonly #before: readonly string[]
  #child: ChildProcess | undefined
  #ended: Promise<number | null> = Promise.resolve(0)
  /** The stderr of all runs. */
  err = ''
  /** The file of the coppice command that is installed on this host. */
  command = COMMAND

  /** `before` is a prefix that runs a command on this host, such as in its network namespace. */
  constructor(before: readonly string[]) {
    this.#before = before
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null
  }

  /** Resolves with the first line that it prints on stdout. */
  async start(args: readonly string[], stdin = ''): Promise<string> {
    const command = [...this.#before, process.execPath, this.command, ...args, '--data', this.dataDir]
    const child = spawn(command[0]!, command.slice(1), { env: { ...withoutSettings(), NO_COLOR: '1' } })
    this.#child = child
    child.stderr.on('data', (data) => (this.err += data))
    child.stdin.end(stdin)
    this.#ended = supervise(child).then(({ code }) => code)
    const line = new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once('line', resolve)
      void this.#ended.then(() => reject(new Error(`coppice ${args[0]} ended: ${this.err}`)))
    })
    return within(`output of coppice ${args[0]}`, line)
  }

  /** Runs the coppice command on this host, with its data directory. */
  coppice(args: readonly string[], options: RunOptions = {}): Promise<Ran> {
    return runNode([this.command, ...args, '--data', this.dataDir], options, this.#before)
  }

  /**
   * Runs a command, and kills it at a step that kill-at.cjs describes, or else when it prints its result. Resolves with
   * whether it has ended or got that far.
   */
  async interrupt(args: readonly string[], step: number | string, countsSends = false): Promise<boolean> {
    const env = { KILL_AT: String(step), KILL_ON_SEND: countsSends ? '1' : '' }
    const onStarted = (child: ChildProcess) => void child.stdout!.once('data', () => child.kill('SIGKILL'))
    const command = ['--require', KILL_AT, COMMAND, ...args, '--data', this.dataDir]
    const { code, out } = await runNode(command, { env, onStarted }, this.#before)
    return code !== null || out !== ''
  }

  /** Fills this host's empty directory with a copy of that of a stopped host. */
  copyFrom({ dataDir }: Host): this {
    cpSync(dataDir, this.dataDir, { recursive: true, filter: (path) => !statSync(path).isSocket() })
    return this
  }

  /** Stops the host as systemd does, and resolves with its exit code. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.#child?.kill(signal)
    return within('end of a host', this.#ended)
  }

  /** Sends a signal to the host and to its servers. Linux only. */
  signalAll(signal: NodeJS.Signals): void {
    const pid = this.#child!.pid!
    const servers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
    for (const each of [pid, ...servers.map(Number)]) process.kill(each, signal)
  }

  /** Kills the host, so that its servers exit without leaving their groups. */
  async crash(): Promise<void> {
    this.#child?.kill('SIGKILL')
    await within('end of a host', this.#ended)
  }

  async remove(): Promise<void> {
    // After SIGTERM the replica would wait to leave its group, in vain if the other hosts stop too.
    this.#child?.kill('SIGINT')
    await within('end of a host', this.#ended)
    rmSync(this.dataDir, { recursive: true, force: true })
  }
}
