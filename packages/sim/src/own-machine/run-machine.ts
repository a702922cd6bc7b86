// One run of a machine of one's own: its replicas and clients on a simulated cluster, faults, healing,
// and then the judgement.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, PROTOCOL_VERSION, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import type { StateMachine, TimerRun } from '@coppice/replica'
import { Cluster, type SimPorts } from '../cluster.js'
import { Prng } from '../kernel/prng.js'
import { Trace } from '../kernel/trace.js'
import { setTraps } from '../kernel/traps.js'
import { check, Violation } from '../kernel/violation.js'
import { Nemesis } from '../nemesis.js'
import { planOf, type Plan } from '../plan.js'
import { ClientTasks } from '../workload/client-tasks.js'
import { judge, overlaid, Truth } from './judge.js'
import { Record, recorded } from './recorded-clerk.js'

/** A machine as the simulator sees it; `defineMachine` of @coppice/machine makes such. */
export interface MachineToSimulate<Calls> {
  (bytes: BytesPort, report?: (words: string) => void): StateMachine
  /** The same, which refuses commands that do not always come to the same. */
  readonly inDevelopment?: (bytes: BytesPort, report: (words: string) => void) => StateMachine
  calls(clerk: ClerkLike, caller?: { readonly wallMs: () => number }): Calls
  /** What a call or its answer says, for people. */
  inWords(what: 'command' | 'query' | 'answer', bytes: Uint8Array): string
}

/** What a client's work may use beside the calls. */
export interface ClientContext {
  /** app1, app2, … */
  readonly client: string
  /** Uniform in [0, 1), from the seed. */
  random(): number
  /** Whole and below `n`. */
  int(n: number): number
  pick<T>(of: readonly T[]): T
  /** Waits, in simulated time. */
  sleep(ms: number): Promise<void>
}

export interface MachineRun<Calls> {
  readonly ports: SimPorts
  readonly machine: MachineToSimulate<Calls>
  /** The programs that run first; those of `machine` take their place one by one. */
  readonly upgradeFrom?: MachineToSimulate<unknown> | undefined
  /** What one client does; it is called again and again. A rejection other than of a call ends the run. */
  readonly workload: (calls: Calls, context: ClientContext) => Promise<void>
  /** Called with the state behind each committed entry; what it throws ends the run. */
  readonly onEntry: (machine: StateMachine, index: Index) => void
  readonly plan: Partial<Plan>
  /** How long timers go on after the clients have ended. */
  readonly lastsMs: Millis
}

export interface MachineResult {
  readonly plan: Plan
  /** undefined: all was well. */
  readonly violation: Violation | undefined
  readonly transcript: readonly string[]
  readonly calls: number
  readonly simulatedMs: number
}

const STEP_MS = 1_500

/** Never rejects for what the machine does. */
export async function runMachine<Calls>(seed: number, run: MachineRun<Calls>, traced: boolean): Promise<MachineResult> {
  const random = new Prng(seed)
  const upgrades = run.upgradeFrom === undefined ? {} : { programs: 'oldAtFirst' as const }
  const plan: Plan = { ...planOf(random.fork()), ...QUIET, ...upgrades, ...run.plan }
  const trace = new Trace(traced, true)
  const reports: string[] = []
  const report = (words: string): void => void reports.push(words)
  const timers = new ToldTimers(trace)
  const cluster = new Cluster(plan, random, trace, run.ports, (oracle, isNew) => {
    const make = isNew ? run.machine : (run.upgradeFrom ?? run.machine)
    const machine = (make.inDevelopment ?? make)(run.ports.bytes, report)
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
  const words = wordsFor(run)
  const record = new Record((call) => {
    const answer = call.answer === undefined ? '' : ` → ${words('answer', call.answer)}`
    if (traced) trace.line(cluster.kernel.now, call.client, `${words(call.kind, call.asked)}${answer}`)
  })
  const removeTraps = setTraps()
  let violation: Violation | undefined
  try {
    await play(cluster, run, record, reports, timers)
  } catch (error) {
    violation = error instanceof Violation ? error : new Violation('check', inWords(error))
  } finally {
    removeTraps()
  }
  const { now: simulatedMs } = cluster.kernel
  return { plan, violation, transcript: trace.lines(), calls: record.calls.length, simulatedMs }
}

/** What was thrown, with the places in the program that was simulated. */
function inWords(error: unknown): string {
  return withoutOwnLines(error instanceof Error ? (error.stack ?? error.message) : String(error))
}

const OWN_LINE = /node_modules|node:|\/packages\/\w+\/(src|dist)\//

function withoutOwnLines(stack: string): string {
  return stack
    .split('\n')
    .filter((line) => !/^ +at /.test(line) || !OWN_LINE.test(line))
    .join('\n')
}

/** The clients of the store have nothing to do here. */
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
  timers: ToldTimers,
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
  if (run.upgradeFrom !== undefined) upgradeAll(cluster)
  for (let time = STEP_MS; time < plan.healMs; time += STEP_MS) {
    await until(time)
    oracle.compareHashes()
  }
  await until(plan.healMs + 1)
  cluster.healed = true
  nemesis.heal()
  tasks.stopping = true
  await until(kernel.now + 2 * answerBoundMs, () => tasks.running === 0)
  check(tasks.running === 0, 'I10', () => `clients wait for ever after everything healed: ${tasks.names}`)
  await until(kernel.now + 1_000)
  oracle.compareHashes()
  const machine = (run.machine.inDevelopment ?? run.machine)(run.ports.bytes, (words) => void reports.push(words))
  const truth = new Truth(machine, record.calls, run.ports.bytes, (index) => run.onEntry(machine, index))
  oracle.commits.applyTo(truth.listening, run.ports.bytes)
  const words = wordsFor(run)
  judge(record.calls, truth, ({ client, kind, asked, answer }) => {
    return `${client}'s ${words(kind, asked)}${answer === undefined ? '' : `, answered ${words('answer', answer)},`}`
  })
  truth.goOn(run.lastsMs, (afterMs, done) => {
    timers.line(kernel.now + afterMs, done)
    const found = failure()
    if (found !== undefined) throw found
  })
}

/** Lines of the transcript for what timers have done. */
class ToldTimers {
  readonly #trace: Trace
  /** Every replica runs them. */
  readonly #told = new Set<string>()

  constructor(trace: Trace) {
    this.#trace = trace
  }

  ran(now: Millis, entry: string, runs: readonly TimerRun[] = []): void {
    if (!this.#trace.enabled || runs.length === 0 || this.#told.has(entry)) return
    this.#told.add(entry)
    for (const run of runs) this.line(now, run)
  }

  line(now: Millis, { command, failure }: TimerRun): void {
    if (this.#trace.enabled) this.#trace.line(now, 'timer', `${command}${failure === undefined ? '' : ` → ${failure}`}`)
  }
}

function wordsFor<Calls>({ machine, ports }: MachineRun<Calls>) {
  return (what: 'command' | 'query' | 'answer', text: string): string => {
    const bytes = new Uint8Array(text.length)
    ports.bytes.writeLatin1(bytes, text, 0)
    return machine.inWords(what, bytes)
  }
}

/** A call that fails ends this round, as the program that made it would; all else is a finding. */
function unlessOfACall(error: unknown): void {
  if (!(error instanceof CoppiceError) && (error as { outcome?: unknown }).outcome === undefined) throw error
}

/**
 * Every server gets the new program once: a group waits for its config servers, too. All that in the first half of the
 * faults, as the new version has to bear them as well.
 */
function upgradeAll({ kernel, plan, random, hosts }: Cluster): void {
  const halfMs = (plan.faultsFromMs + plan.healMs) / 2
  for (const host of hosts) {
    kernel.at(random.between(plan.faultsFromMs, halfMs), () => {
      if (host.speaks !== PROTOCOL_VERSION) return
      host.crash('upgrade')
      kernel.after(random.between(20, 300), () => host.start())
    })
  }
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
      await run.workload(calls, context).catch(unlessOfACall)
      await host.sleep(host.random.exponential(cluster.plan.thinkMs))
    }
    await clerk.close()
  })
}
