// Runs commands, queries and upgrade steps under time and memory limits, and commits their changes.
import type { Millis } from '@coppice/protocol'
import { setNewest } from '@coppice/protocol'
import { NotedAborts, withStackReserve } from '../replay/aborts.ts'
import { NEWEST_RULES } from '../replay/log-rules.ts'
import type { MachinePorts, Overrun, Watchdog } from '../ports.ts'
import type { Commit } from '../state/commit.ts'
import type { Outcome, Task, TaskScope } from '../task.ts'
import { failedReply, isDone } from '../wire.ts'

/**
 * How long further tasks are added to a batch. The tasks of a batch share one start of the watchdog, which costs as
 * much as dozens of commands.
 */
const BATCH_MS = 5
const DEFAULT_LEGACY_LIMIT_MS = 10_000
/**
 * After a query exceeds a limit, identical queries fail at once for this multiple of the time limit. Otherwise a
 * runaway query would stall one replica after another forever, because a client that gets no reply resends the query to
 * other replicas.
 */
const QUERY_MEMORY_FACTOR = 5
const MAX_REMEMBERED_OVERRUNS = 256

export class Supervisor {
  /** The rules of the group's log format. */
  rules = NEWEST_RULES
  readonly aborts = new NotedAborts()
  /** False until a replica hosts the machine. Until then, tasks have no limits. */
  isHosted = false
  readonly #ports: MachinePorts
  readonly #install: (commit: Commit) => void

  /** `install` makes a commit the current state, and must be safe to repeat after an interruption. */
  constructor(ports: MachinePorts, install: (commit: Commit) => void) {
    this.#ports = ports
    this.#install = install
  }

  /** Whether this replica runs entries as the primary, and the other replicas will follow if it aborts one. */
  get #mayAbort(): boolean {
    return this.rules.records !== 'nothing' && !this.aborts.isReplaying
  }

  /** Returns true if log entries run under the watchdog now. */
  get limitsEntries(): boolean {
    return (
      this.isHosted &&
      this.#ports.watchdog !== undefined &&
      (this.rules.records === 'nothing' || !this.aborts.isReplaying)
    )
  }

  runOne(task: Task): Outcome {
    return this.run((position) => (position === 0 ? task : undefined))[0]!
  }

  /** Runs and commits the first task, and as many more as fit into one batch. `taskAt` returns undefined at the end. */
  run(taskAt: (position: number) => Task | undefined): Outcome[] {
    const first = taskAt(0)!
    const isQuery = first.index === undefined
    const aborted = this.aborts.replyTo(first)
    if (aborted !== undefined) return [{ reply: aborted }]
    const watchdog = (isQuery ? this.isHosted : this.limitsEntries) ? this.#ports.watchdog : undefined
    const decides = this.isHosted && !isQuery && this.#mayAbort
    const notesAborts = decides && this.rules.records === 'aborts'
    const isHeapFull = decides && watchdog?.isHeapFull() === true
    const scope: TaskScope = {
      name: first.name,
      rules: this.rules,
      runsTasks: true,
      hasCreatedPromise: false,
      beginStoring: watchdog?.beginStoring,
      untimed: watchdog?.untimed ?? directly,
      stage: 'idle',
    }
    const budget = watchdog && {
      limitMs: this.#limitOf(first, watchdog),
      usesWholeHeap: this.rules.records === 'nothing' || first.isLarge === true,
      mayBlame: decides || isQuery,
      stage: () => scope.stage,
    }
    const tasks: (Task | undefined)[] = [first]
    const outcomes: Outcome[] = []
    let done = 0
    /** An outcome whose commit may be partly applied. */
    let pending: Outcome | undefined
    const finish = (): void => {
      if (pending === undefined) return
      if (pending.commit !== undefined) this.#install(pending.commit)
      // The engine cannot interrupt the following two statements, because they contain no call and no loop.
      outcomes[done++] = pending
      pending = undefined
    }
    const batch = (): void => {
      const endsAt = (watchdog?.now() ?? 0) + BATCH_MS
      do {
        const task = (tasks[done] ??= taskAt(done))
        if (task === undefined) return
        const ended = this.#ports.watchdog?.begin?.(task, budget)
        if (ended !== undefined && watchdog !== undefined) remember(watchdog, task, ended)
        const known = ended ?? (watchdog?.overruns.size ? recall(watchdog, task) : undefined)
        scope.name = task.name
        scope.hasCreatedPromise = false
        scope.forbidden = scope.sources = undefined
        scope.stage = 'running'
        const outcome =
          known === undefined
            ? this.aborts.attempt(task, scope, this.#ports.watchdog)
            : this.#overrun(task, known, this.#ports.watchdog!)
        pending = isHeapFull && growsState(task, outcome) ? this.#heapFull(task) : outcome
        scope.stage = 'idle'
        finish()
      } while (watchdog !== undefined && watchdog.now() < endsAt)
    }
    const overrun = this.#ports.guard(scope, () => {
      if (watchdog === undefined) return void batch()
      return watchdog.run(notesAborts ? withStackReserve(batch) : batch, budget!)
    })
    finish()
    if (overrun !== undefined) {
      remember(watchdog!, tasks[done]!, overrun)
      outcomes.push(this.#overrun(tasks[done]!, overrun, watchdog!))
    }
    // No task has run, because the process was paused until the time limit had passed. Try again.
    if (outcomes.length === 0) return this.run(taskAt)
    outcomes.forEach(({ report, isLocal, reply }, i) => {
      if (report !== undefined) this.#ports.report(report)
      if (notesAborts && isLocal === true) this.aborts.note(tasks[i]!, reply)
    })
    return outcomes
  }

  #limitOf({ index, limitMs }: Task, { legacyLimitMs }: Watchdog): Millis {
    return this.rules.records === 'nothing' && index !== undefined
      ? (legacyLimitMs ?? Math.max(limitMs, DEFAULT_LEGACY_LIMIT_MS))
      : limitMs
  }

  #overrun(task: Task, overrun: Overrun, watchdog: Watchdog): Outcome {
    const outcome =
      overrun === 'time'
        ? this.#abort(task, 'TIME_LIMIT', `exceeded its time limit of ${this.#limitOf(task, watchdog)} ms`)
        : this.#abort(
            task,
            'MEMORY_LIMIT',
            overrun === 'host'
              ? 'was running each time that its server died,'
              : 'allocated too much memory, or ended its process,',
          )
    return { ...outcome, overrun, isPoisoned: task.index !== undefined && !this.#mayAbort }
  }

  #heapFull(task: Task): Outcome {
    const advice = 'remove data, or start the replicas with a larger --max-old-space-size'
    return {
      ...this.#abort(task, 'STATE_TOO_LARGE', `would add data while the heap is nearly full (${advice})`),
      report: undefined,
    }
  }

  #abort({ name, index }: Task, code: string, reason: string): Outcome {
    const message = `${name.slice(0, 100)} ${reason} and was aborted`
    const reply = failedReply({ name: 'LimitError', message, code }, this.#ports.bytes)
    return { reply, isLocal: true, report: index === undefined ? message : `${message} (entry ${index})` }
  }
}

const directly = <T>(work: () => T): T => work()

/**
 * Built-in commands never count as growing the state. They must stay available when the heap is full, because they
 * remove finished effects and calls.
 */
const growsState = ({ name, addsData }: Task, { commit, reply }: Outcome): boolean =>
  !name.startsWith('$') && (commit?.growsState === true || (isDone(reply) && addsData?.() === true))

function remember({ overruns, now }: Watchdog, task: Task, overrun: Overrun): void {
  const expiresAt = task.index === undefined ? now() + QUERY_MEMORY_FACTOR * task.limitMs : Infinity
  setNewest(overruns, task.retryKey(), { overrun, expiresAt }, MAX_REMEMBERED_OVERRUNS)
}

function recall({ overruns, now }: Watchdog, task: Task): Overrun | undefined {
  const known = overruns.get(task.retryKey())
  return known !== undefined && now() < known.expiresAt ? known.overrun : undefined
}
