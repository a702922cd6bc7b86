// One run of a user-defined machine: its replicas and clients on a simulated cluster, then faults, healing and checks.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import type { StateMachine, TimerRun } from '@coppice/replica'
import { Cluster, type SimPorts } from '../cluster.ts'
import { Prng } from '../kernel/prng.ts'
import { Trace } from '../kernel/trace.ts'
import { setTraps } from '../kernel/traps.ts'
import { check, Violation } from '../kernel/violation.ts'
import { Nemesis } from '../nemesis.ts'
import { planOf, type Plan } from '../plan.ts'
import { ClientTasks } from '../workload/client-tasks.ts'
import { judge, overlaid, Truth } from './judge.ts'
import { factoryOf, Programs } from './programs.ts'
import { Record, recorded } from './recorded-clerk.ts'

/** A machine as the simulator uses it. `defineMachine` returns one. */
export interface MachineToSimulate<Calls, State = unknown> {
  (bytes: BytesPort, report?: (message: string) => void): StateMachine
  /** Carries the state's type for the compiler. It is never set. */
  readonly stateType?: State
  /**
   * Creates the machine for a simulation. This is the development variant without its time limits, because time limits
   * would make runs unrepeatable.
   */
  readonly inSimulation?: (bytes: BytesPort, report: (message: string) => void) => StateMachine
  /**
   * Like `inSimulation`, but creates the machine with only its newest version, as on a server that joins after an
   * upgrade.
   */
  readonly onNewServer?: (bytes: BytesPort, report: (message: string) => void) => StateMachine
  /** The development variant, which rejects nondeterministic commands. */
  readonly inDevelopment?: (bytes: BytesPort, report: (message: string) => void) => StateMachine
  calls(clerk: ClerkLike, caller?: { readonly wallMs: () => number }): Calls
  /** Formats an encoded call or reply for a transcript. */
  inWords(what: 'command' | 'query' | 'answer', bytes: Uint8Array): string
}

/** The second argument of a workload. */
export interface ClientContext {
  /** The client's name: app1, app2, and so on. */
  readonly client: string
  /** Returns a seeded, uniformly distributed number in [0, 1). */
  random(): number
  /** Returns a seeded integer from 0 to `n` − 1. */
  int(n: number): number
  pick<T>(of: readonly T[]): T
  /** Waits in simulated time. */
  sleep(ms: number): Promise<void>
}

export interface MachineRun<Calls> {
  readonly ports: SimPorts
  readonly machine: MachineToSimulate<Calls>
  /**
   * The earlier version of the machine, with which the run starts. The replicas then restart with `machine` one by one.
   */
  readonly upgradeFrom?: MachineToSimulate<unknown> | undefined
  /**
   * The function that each client calls repeatedly. If it throws anything other than the error of a failed call, the
   * run fails.
   */
  readonly workload: (calls: Calls, context: ClientContext) => Promise<void>
  /** Called after each committed entry. An error ends the run. */
  readonly onEntry: (machine: StateMachine, index: Index) => void
  readonly plan: Partial<Plan>
  /** How long timers keep running after the clients have finished. */
  readonly durationMs: Millis
}

export interface MachineResult {
  readonly plan: Plan
  /** Undefined if the run found no violation. */
  readonly violation: Violation | undefined
  readonly transcript: readonly string[]
  readonly calls: number
  readonly simulatedMs: number
}

const STEP_MS = 1_500

/** Runs one seed. A bug in the state machine is reported in the result, and never rejects the promise. */
export async function runMachine<Calls>(seed: number, run: MachineRun<Calls>, traced: boolean): Promise<MachineResult> {
  const random = new Prng(seed)
  const plan: Plan = { ...planOf(random.fork()), ...QUIET, ...run.plan }
  const trace = new Trace(traced, true)
  const reports: string[] = []
  const report = (message: string): void => void reports.push(message)
  const timers = new TimerTranscript(trace)
  const programs = new Programs(run)
  const cluster = new Cluster(plan, random, trace, run.ports, (oracle, id) => {
    const machine = programs.of(id)(run.ports.bytes, report)
    return overlaid(machine, {
      apply: (index, elapsedMs, buffer, start, end, out, changes) => {
        oracle.applied(index, run.ports.bytes.latin1(buffer, start, end))
        machine.apply(index, elapsedMs, buffer, start, end, out, changes)
      },
      tick: (index, elapsedMs, changes) => {
        machine.tick!(index, elapsedMs, changes)
        timers.ran(cluster.kernel.now, `${index} at ${elapsedMs}`, machine.timerRuns)
      },
    })
  })
  const message = formatterFor(run)
  const record = new Record((call) => {
    const answer = call.answer === undefined ? '' : ` → ${message('answer', call.answer)}`
    if (traced) trace.line(cluster.kernel.now, call.client, `${message(call.kind, call.asked)}${answer}`)
  })
  const removeTraps = setTraps()
  let violation: Violation | undefined
  try {
    await play(cluster, run, record, reports, timers, programs)
  } catch (error) {
    violation = error instanceof Violation ? error : new Violation('check', formatError(error))
  } finally {
    removeTraps()
  }
  const { now: simulatedMs } = cluster.kernel
  return { plan, violation, transcript: trace.lines(), calls: record.calls.length, simulatedMs }
}

/** Formats an error with the application's stack frames only. */
function formatError(error: unknown): string {
  return withoutOwnLines(error instanceof Error ? (error.stack ?? error.message) : String(error))
}

const OWN_LINE = /node_modules|node:|\/packages\/\w+\/(src|dist)\//

function withoutOwnLines(stack: string): string {
  return stack
    .split('\n')
    .filter((line) => !/^ +at /.test(line) || !OWN_LINE.test(line))
    .join('\n')
}

/** Disables the workloads of the key-value store. */
const QUIET: Partial<Plan> = {
  bank: false,
  locks: false,
  cache: false,
  txns: false,
  merges: false,
  counts: false,
  etcd: false,
  watchers: false,
  endings: false,
  tokens: false,
  programs: 'newest',
  sleeps: 'none',
  clockErrorMs: undefined,
}

async function play<Calls>(
  cluster: Cluster,
  run: MachineRun<Calls>,
  record: Record,
  reports: string[],
  timers: TimerTranscript,
  programs: Programs,
): Promise<void> {
  const { kernel, plan, oracle, answerBoundMs } = cluster
  const tasks = new ClientTasks(cluster)
  const nemesis = new Nemesis(cluster)
  const failure = (): unknown =>
    tasks.failure ?? (reports.length > 0 ? new Violation('command', withoutOwnLines(reports[0]!)) : undefined)
  const until = async (time: number, done = (): boolean => false): Promise<void> => {
    await kernel.run(time, () => failure() !== undefined || done())
    const found = failure()
    if (found !== undefined) throw found
  }
  cluster.start()
  for (let i = 1; i <= plan.clients; i++) spawn(tasks, `app${i}`, run, record)
  nemesis.start()
  programs.scheduleUpgrades(cluster)
  for (let time = STEP_MS; time < plan.healMs; time += STEP_MS) {
    await until(time)
    oracle.compareHashes()
  }
  await until(plan.healMs + 1)
  cluster.healed = true
  nemesis.heal()
  tasks.stopping = true
  await until(kernel.now + 2 * answerBoundMs, () => tasks.running === 0)
  check(tasks.running === 0, 'I10', () => `clients wait forever after everything healed: ${tasks.names}`)
  await until(kernel.now + 1_000)
  await programs.addNewServer(cluster, until)
  oracle.compareHashes()
  const machine = factoryOf(run.machine)(run.ports.bytes, (message) => void reports.push(message))
  const truth = new Truth(machine, record.calls, run.ports.bytes, (index) => run.onEntry(machine, index))
  oracle.commits.applyTo(truth.listening, run.ports.bytes)
  const message = formatterFor(run)
  judge(record.calls, truth, ({ client, kind, asked, answer }) => {
    return `${client}'s ${message(kind, asked)}${answer === undefined ? '' : `, answered ${message('answer', answer)},`}`
  })
  truth.goOn(run.durationMs, (afterMs, done) => {
    timers.line(kernel.now + afterMs, done)
    const found = failure()
    if (found !== undefined) throw found
  })
}

/** Writes the runs of timers to the transcript. */
class TimerTranscript {
  readonly #trace: Trace
  /** Every replica runs each timer, but the transcript shows it once. */
  readonly #written = new Set<string>()

  constructor(trace: Trace) {
    this.#trace = trace
  }

  ran(now: Millis, entry: string, runs: readonly TimerRun[] = []): void {
    if (!this.#trace.enabled || runs.length === 0 || this.#written.has(entry)) return
    this.#written.add(entry)
    for (const run of runs) this.line(now, run)
  }

  line(now: Millis, { command, failure }: TimerRun): void {
    if (this.#trace.enabled) this.#trace.line(now, 'timer', `${command}${failure === undefined ? '' : ` → ${failure}`}`)
  }
}

function formatterFor<Calls>({ machine, ports }: MachineRun<Calls>) {
  return (what: 'command' | 'query' | 'answer', text: string): string => {
    const bytes = new Uint8Array(text.length)
    ports.bytes.writeLatin1(bytes, text, 0)
    return machine.inWords(what, bytes)
  }
}

/**
 * Ignores the error of a failed call, which only ends the client's current round of the workload. Any other error is
 * rethrown and fails the run.
 */
function ignoreFailedCall(error: unknown): void {
  if (!(error instanceof CoppiceError) && (error as { outcome?: unknown }).outcome === undefined) throw error
}

function spawn<Calls>(tasks: ClientTasks, name: string, run: MachineRun<Calls>, record: Record): void {
  const { cluster } = tasks
  const { host, clerk } = tasks.connect(name)
  const { kernel } = cluster
  const calls = run.machine.calls(recorded(clerk, name, record, run.ports.bytes), {
    wallMs: () => 1e12 + kernel.now,
  })
  const context: ClientContext = {
    client: name,
    random: () => host.random.next(),
    int: (n) => host.random.int(n),
    pick: (of) => host.random.pick([...of]),
    sleep: (ms) => host.sleep(ms),
  }
  tasks.run(host, async () => {
    while (!tasks.stopping) {
      await run.workload(calls, context).catch(ignoreFailedCall)
      await host.sleep(host.random.exponential(cluster.plan.thinkMs))
    }
    await clerk.close()
  })
}
