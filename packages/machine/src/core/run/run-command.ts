// The task that runs one command, and then the invariant, on a copy-on-write view of the state.
import type { Index, Millis } from '@coppice/protocol'
import { commitOf, failed, openRoot } from './attempt.ts'
import { nowAt, shiftOf } from '../clock.ts'
import { CommandContext } from './command-context.ts'
import { timeLimitOf, type AnyCommand, type AnyDefinition } from '../definition.ts'
import { patchOf } from '../patch/write.ts'
import type { MachinePorts } from '../ports.ts'
import { checkDeterministic, checkSynchronous } from './promises.ts'
import type { RootHolder } from '../root-holder.ts'
import { runTwice } from './run-twice.ts'
import { generatorOf } from '../sources.ts'
import type { Commit } from '../state/commit.ts'
import { Transaction } from '../state/transaction.ts'
import type { Outcome, Position, Task, TaskScope } from '../task.ts'
import { Timers } from '../work/timers.ts'
import { doneReply } from '../wire.ts'

/** See `Transaction.maxDrafts`. */
const MAX_DRAFTS = 1_000

export interface Invocation extends Pick<Task, 'addsData'> {
  readonly name: string
  readonly command: AnyCommand
  /** A built-in command gets the outbox in place of the application's state. */
  readonly isBuiltIn?: boolean
  /**
   * Returns a new copy of the input each time, because a command may modify its input and may be run more than once.
   */
  readonly input: () => unknown
  readonly retryKey: () => string
}

export class CommandTask implements Task {
  readonly name: string
  readonly index: Index
  readonly part: number
  readonly limitMs: Millis
  readonly retryKey: () => string
  readonly addsData: Task['addsData']
  readonly #invocation: Invocation
  readonly #position: Position
  readonly #definition: AnyDefinition
  readonly #holder: RootHolder
  readonly #ports: MachinePorts

  constructor(
    invocation: Invocation,
    position: Position,
    definition: AnyDefinition,
    holder: RootHolder,
    ports: MachinePorts,
  ) {
    this.name = invocation.name
    this.index = position.index
    this.part = position.part
    this.limitMs = timeLimitOf(definition) * (ports.isDevelopment ? 2 : 1)
    this.retryKey = invocation.retryKey
    this.addsData = invocation.addsData
    this.#invocation = invocation
    this.#position = position
    this.#definition = definition
    this.#holder = holder
    this.#ports = ports
  }

  attempt(scope: TaskScope): Outcome {
    const { root, revisiting } = this.#holder
    const { bytes } = this.#ports
    const maxDrafts =
      !scope.rules.hasExactState || revisiting.has(this.name) ? Infinity : (this.#ports.maxDrafts ?? MAX_DRAFTS)
    const outcome = this.#runsTwice(scope)
      ? runTwice(this.name, root, (transaction) => this.#run(transaction, scope), bytes, maxDrafts)
      : this.#runOnce(scope, maxDrafts)
    this.#holder.outcomes.charge(outcome?.patch?.length ?? 0)
    if (outcome !== undefined) return outcome
    revisiting.add(this.name)
    return this.attempt(scope)
  }

  #runsTwice({ rules }: TaskScope): boolean {
    return this.#ports.isSimulation === true || (this.#ports.isDevelopment && rules.records !== 'outcomes')
  }

  /** Returns undefined if the command must run again with all its drafts. */
  #runOnce(scope: TaskScope, maxDrafts: number): Outcome | undefined {
    const transaction = new Transaction(this.#holder.root)
    transaction.maxDrafts = maxDrafts
    const outcome = this.#run(transaction, scope)
    transaction.close()
    return transaction.needsAllDrafts ? undefined : outcome
  }

  #run(transaction: Transaction, scope: TaskScope): Outcome {
    const { name, command, input, isBuiltIn = false } = this.#invocation
    const { invariant, commands } = this.#definition
    const { index, nonce, elapsedMs } = this.#position
    const { bytes } = this.#ports
    const { root, legacy } = openRoot(transaction, scope)
    const timers = new Timers(root, elapsedMs + shiftOf(this.#holder.root), commands, scope.rules)
    const now = nowAt(this.#holder.root, elapsedMs)
    const context = new CommandContext(
      this.#position,
      now,
      generatorOf(this.#ports, scope, (index * 0x9e37 + nonce) % Number.MAX_SAFE_INTEGER),
      timers,
      root,
      bytes,
      legacy,
      scope.rules.indexesWork ? this.#holder : undefined,
    )
    if (scope.rules.hasWallClock) scope.sources = context
    try {
      checkSynchronous(name, command.run)
      const reply = doneReply(command.run(isBuiltIn ? root.outbox : root.state, input(), context), bytes, isBuiltIn)
      if (invariant !== undefined && !(isBuiltIn && scope.rules.exemptsBuiltIns))
        checkInvariant(invariant, root.state, scope)
      checkDeterministic(scope)
      const published = context.finish()
      const commit = commitOf(transaction, scope, isBuiltIn ? 'copy' : this.#definition.aliases, legacy)
      return { reply, commit, patch: commit && this.#patchOf(commit, scope), published }
    } catch (thrown) {
      return failed(thrown, this, scope, this.#ports)
    }
  }

  #patchOf(commit: Commit, scope: TaskScope): Uint8Array | undefined {
    const { records, hasReferences } = scope.rules
    const { bytes } = this.#ports
    if (records !== 'outcomes') return this.#runsTwice(scope) ? patchOf(commit, bytes, false) : undefined
    if (this.#invocation.isBuiltIn === true) return patchOf(commit, bytes, hasReferences)
    return patchOf(commit, bytes, hasReferences, this.#holder.outcomes.allowanceAt(this.#position.elapsedMs))
  }
}

export function checkInvariant(invariant: (state: unknown) => boolean, state: unknown, scope: TaskScope): void {
  if (scope.rules.hasStrictGuard) checkSynchronous('the invariant', invariant)
  if (invariant(state) === false) throw new BrokenInvariant(scope.name)
}

class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant'
  readonly code = 'INVARIANT'
  constructor(command: string) {
    super(`${command} would break the invariant of the machine`)
  }
}
