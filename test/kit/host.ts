// One long-running process of the coppice command with its data directory: its output, and ways to start and stop it.
import { type ChildProcess, spawn } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { COMMAND, type Ending, type Ran, runNode, type RunOptions, supervise, withoutSettings } from './command.mjs'
import { within } from './wait.mjs'

/** COPPICE_TEST_TRACE=1 prints every event of every server on stderr. */
const TRACE = process.env['COPPICE_TEST_TRACE'] === '1'

/** One line of a server's log. */
export type LoggedEvent = { readonly event: string; readonly [field: string]: unknown }
type NamedProcess = { id: string; address: string; pid: number }
type StartOptions = Pick<RunOptions, 'env' | 'stdin' | 'timeoutMs'>
export type HostOptions = Partial<
  Pick<Host, 'kind' | 'id' | 'address' | 'dataDir' | 'prefix' | 'node' | 'command' | 'args' | 'env' | 'cwd'>
>

/** A change to a field applies from the next run on. */
export class Host {
  /** `host` runs `coppice init`, `join`, `run` or `recover`. `config` and `replica` are single servers. */
  readonly kind: 'host' | 'dev' | 'config' | 'replica' = 'host'
  readonly id: string = 'coppice'
  /** The address of a single server. */
  readonly address: string = ''
  readonly dataDir: string
  /** The command line is `prefix`, `node`, `command`, `args` and `--data`. A prefix may enter a network namespace. */
  prefix: readonly string[] = []
  /** Node.js and its options. */
  node: readonly string[] = [process.execPath]
  /** The file of the coppice command. */
  command: string = COMMAND
  args: string[] = []
  env: Readonly<Record<string, string>> = {}
  cwd = process.cwd()
  /** Gives the process its own session, and so its own share of the CPU. */
  detached = false

  /** The log events of a single server, from all runs. */
  readonly events: LoggedEvent[] = []
  /** The other lines on stderr, from all runs. */
  err = ''
  /** The same together with stdout. */
  output = ''
  onEvent: ((event: LoggedEvent) => void) | undefined
  /** Is called with each line on stderr. */
  onLine: ((line: string) => void) | undefined
  /** Resolves when the last run has ended and its output has been read. */
  ending: Promise<Ending> = Promise.resolve({ code: 0, signal: null })
  #child: ChildProcess | undefined

  constructor({ dataDir, ...options }: HostOptions = {}) {
    this.dataDir = dataDir ?? mkdtempSync(join(tmpdir(), 'coppice-host-'))
    Object.assign(this, options)
  }

  /** `coppice dev` on free ports. */
  static dev(dataDir = join(mkdtempSync(join(tmpdir(), 'coppice-dev-')), 'data'), command = COMMAND): Host {
    return new Host({ kind: 'dev', id: 'coppice dev', dataDir, command, args: ['dev', '--port', '0'] })
  }

  /** `coppice server`, with its data in `parent`. The ids c1, c2 and so on are config servers, and all others replicas. */
  static server(parent: string, id: string, address: string, flags: readonly string[], options?: HostOptions): Host {
    const [kind, verb] = /^c\d+$/.test(id) ? (['config', 'configsvc'] as const) : (['replica', 'replica'] as const)
    const args = ['server', verb, '--id', id, '--listen', address, ...flags]
    return new Host({ kind, id, address, dataDir: join(parent, id), args, ...options })
  }

  get pid(): number {
    return this.#child?.pid ?? 0
  }
  get isRunning(): boolean {
    return this.#child !== undefined
  }

  /** The processes of `coppice dev`. */
  get clusterJson(): { dev: { pid: number }; configServers: NamedProcess[]; replicas: NamedProcess[] } {
    return JSON.parse(readFileSync(join(this.dataDir, 'cluster.json'), 'utf8'))
  }
  get servers(): NamedProcess[] {
    return [...this.clusterJson.configServers, ...this.clusterJson.replicas]
  }
  get url(): string {
    return `coppice://${this.clusterJson.configServers.map(({ address }) => address).join()}`
  }

  /** Starts a run with further arguments. Resolves when it is ready, with its first line on stdout. */
  async start(args: readonly string[] = [], options: StartOptions = {}): Promise<string> {
    const child = this.#spawn(args, options)
    const { promise, resolve, reject } = Promise.withResolvers<string>()
    let first: string | undefined
    createInterface({ input: child.stdout! }).on('line', (line) => {
      first ??= line
      if (this.kind !== 'dev' || line.includes('ready: coppice://')) resolve(first)
    })
    child.once('message', () => resolve(''))
    void this.ending.then(({ code, signal }) =>
      reject(new Error(`${this.id} ended with ${signal ?? code} before it was ready: ${this.output}`)),
    )
    return within(`readiness of ${this.id}`, promise, options.timeoutMs)
  }

  /** Starts a run that is expected to end by itself. `messages` is what it has added to `err`. */
  async runToEnd(): Promise<Ending & { messages: string }> {
    const from = this.err.length
    this.#spawn([], {})
    return { ...(await within(`end of ${this.id}`, this.ending)), messages: this.err.slice(from) }
  }

  /** Runs another command on this data directory. A client of `coppice dev` is always today's command. */
  coppice(args: readonly string[], options: RunOptions = {}): Promise<Ran> {
    const data = ['--data', this.dataDir]
    const words = this.kind === 'dev' ? [COMMAND, ...data, ...args] : [this.command, ...args, ...data]
    return runNode(words, { cwd: this.cwd, ...options, env: { ...this.env, ...options.env } }, this.prefix)
  }

  /** Like `coppice`, but resolves with stdout, and rejects if the command fails. */
  async succeed(...args: string[]): Promise<string> {
    const { code, out, err } = await this.coppice(args)
    if (code !== 0) throw new Error(`coppice ${args.join(' ')} exited with ${code}: ${err}`)
    return out
  }

  /** Fills the empty data directory with a copy of that of a stopped host. */
  copyFrom({ dataDir }: Host): this {
    cpSync(dataDir, this.dataDir, { recursive: true, filter: (path) => !statSync(path).isSocket() })
    return this
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  /** Sends a signal to the process and to the servers that it has started. Linux only. */
  signalAll(signal: NodeJS.Signals): void {
    const pid = this.#child!.pid!
    const servers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
    for (const each of [pid, ...servers.map(Number)]) process.kill(each, signal)
  }

  /** Sends a signal, by default that of systemd, and waits for the end. */
  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<Ending> {
    this.signal(signal)
    return within(`end of ${this.id}`, this.ending, this.kind === 'dev' ? 30_000 : 60_000)
  }

  /** kill -9. The servers that the process has started exit without leaving their groups. */
  async kill(): Promise<void> {
    await this.stop('SIGKILL')
  }

  /** Stops the process, and removes the data directory. */
  async remove(): Promise<void> {
    // After SIGTERM a replica would wait to leave its group, in vain if the other hosts stop too.
    await this.stop('SIGINT')
    rmSync(this.dataDir, { recursive: true, force: true })
  }

  #spawn(args: readonly string[], { env, stdin }: StartOptions): ChildProcess {
    if (this.isRunning) throw new Error(`${this.id} is running already`)
    const isServer = this.kind === 'config' || this.kind === 'replica'
    // With COPPICE_FROM_DEV, a server reports its readiness over the IPC channel, and stops when the channel closes.
    const inherited = isServer
      ? { ...process.env, NODE_EXTRA_CA_CERTS: undefined, COPPICE_FROM_DEV: '1' }
      : withoutSettings()
    const [program, ...words] = [...this.prefix, ...this.node, this.command, ...this.args, ...args]
    const child = spawn(program!, [...words, '--data', this.dataDir], {
      stdio: [stdin === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe', ...(isServer ? ['ipc' as const] : [])],
      cwd: this.cwd,
      detached: this.detached,
      env: { ...inherited, ...this.env, ...env, NO_COLOR: '1' },
    })
    this.#child = child
    child.stdin?.end(stdin)
    child.stdout!.on('data', (data) => (this.output += data))
    createInterface({ input: child.stderr! }).on('line', (line) => {
      this.onLine?.(line)
      if (isServer && line.startsWith('{')) return this.#record(line)
      this.err += `${line}\n`
      this.output += `${line}\n`
    })
    child.once('close', () => (this.#child = undefined))
    this.ending = supervise(child)
    return child
  }

  #record(line: string): void {
    const event = JSON.parse(line)
    if (event.event === undefined) return
    this.events.push(event)
    if (TRACE) process.stderr.write(`${line}\n`)
    this.onEvent?.(event)
  }
}
