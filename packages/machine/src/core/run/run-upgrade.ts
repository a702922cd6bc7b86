// The task that upgrades the state to a newer version of the machine, whole or not at all.
import type { Index, Millis } from '@coppice/protocol'
import { aliasRuleOf, commitOf, failed, openRoot } from './attempt.ts'
import type { LegacyDraft } from '../replay/drafts/draft.ts'
import { describe, isObject, isPlain, StateError, stateError } from '../data/data.ts'
import { timeLimitOf, titleOf, type AnyDefinition } from '../definition.ts'
import { textOf } from '../failure.ts'
import { patchOf } from '../patch/write.ts'
import type { MachinePorts } from '../ports.ts'
import { checkDeterministic, checkSynchronous } from './promises.ts'
import { imageOf, type RootHolder } from '../root-holder.ts'
import type { Root } from '../root.ts'
import { checkInvariant } from './run-command.ts'
import { generatorOf } from '../sources.ts'
import { Commit } from '../state/commit.ts'
import { draftOf } from '../state/draft.ts'
import { thaw } from '../state/thaw.ts'
import { Transaction } from '../state/transaction.ts'
import type { Outcome, Task, TaskScope } from '../task.ts'
import { doneReply } from '../wire.ts'

/** An upgrade may rewrite the whole state, so it gets this multiple of a command's time limit. */
const UPGRADE_TIME_FACTOR = 2
/**
 * A draft (a copy-on-write view) takes several times the memory of its object. Steps that visit more objects than this
 * start again on a plain copy of the state.
 */
const MAX_DRAFTS = 50_000
/** The encoded result must fit into one write to a socket, which takes less than 2 GiB. */
const MAX_RESULT_BYTES = 2_000_000_000

export class UpgradeTask implements Task {
  readonly name: string
  readonly index: Index
  readonly part: number
  readonly limitMs: Millis
  readonly isLarge = true
  /** The stack trace of the error that a step has thrown. */
  stack: string | undefined
  readonly #definition: AnyDefinition
  readonly #now: Millis
  readonly #holder: RootHolder
  readonly #ports: MachinePorts

  constructor(definition: AnyDefinition, index: Index, now: Millis, holder: RootHolder, ports: MachinePorts) {
    this.name = `upgrade to ${titleOf(definition)}`
    this.index = index
    // The part does not depend on which older versions a replica has.
    this.part = ((holder.root.version << 16) ^ definition.version) >>> 0
    this.limitMs = timeLimitOf(definition) * UPGRADE_TIME_FACTOR
    this.#definition = definition
    this.#now = now
    this.#holder = holder
    this.#ports = ports
  }

  retryKey(): string {
    return `${this.name} ${this.part}`
  }

  attempt(scope: TaskScope): Outcome {
    try {
      return { reply: doneReply(undefined, this.#ports.bytes), ...(this.#onDrafts(scope) ?? this.#onCopy(scope)) }
    } catch (thrown) {
      this.stack = textOf(thrown, 'stack')
      return { ...failed(thrown, this, scope, this.#ports), report: undefined }
    }
  }

  /** Returns undefined if the steps need too many drafts. */
  #onDrafts(scope: TaskScope): Pick<Outcome, 'commit' | 'patch'> | undefined {
    const isRecorded = scope.rules.records === 'outcomes'
    const transaction = new Transaction(this.#holder.root)
    if (isRecorded) transaction.draftLimit = this.#ports.maxDrafts ?? MAX_DRAFTS
    try {
      const { root, legacy } = openRoot(transaction, scope)
      this.#runSteps(root, scope, (value) => draftOf(value) === undefined, legacy)
      const commit = commitOf(transaction, scope, this.#definition.aliases, legacy)!
      return {
        commit,
        patch: isRecorded ? patchOf(commit, this.#ports.bytes, scope.rules.hasReferences, MAX_RESULT_BYTES) : undefined,
      }
    } catch (thrown) {
      if (transaction.isTooWide) return undefined
      throw thrown
    } finally {
      transaction.close()
    }
  }

  #onCopy(scope: TaskScope): Pick<Outcome, 'image'> {
    const before = this.#holder.root
    const root = { ...before, state: scope.untimed(() => thaw(before.state)) }
    const parts = new WeakSet(isObject(root.state) ? Object.values(root.state).filter(isObject) : [])
    this.#runSteps(root, scope, (value) => !parts.has(value))
    return scope.untimed(() => {
      new Commit(new Transaction(before), true, aliasRuleOf(this.#definition.aliases, scope)).validate(root.state)
      let bytes = 0
      const image = Array.from(imageOf(root, this.#ports.bytes), (piece) => {
        if ((bytes += piece.length) <= MAX_RESULT_BYTES) return piece.slice()
        throw stateError('TOO_LARGE', `the encoding of the upgraded state exceeds ${MAX_RESULT_BYTES} bytes`)
      })
      return { image }
    })
  }

  /** `isNew` tells whether the steps have created a value that is a property of the state. */
  #runSteps(root: Root, scope: TaskScope, isNew: (value: object) => boolean, legacy?: LegacyDraft): void {
    const { version, upgrade = {}, invariant, initial } = this.#definition
    const now = this.#now
    if (scope.rules.hasWallClock) scope.sources = { now, random: generatorOf(this.#ports, scope, now + this.index) }
    for (let step = root.version + 1; step <= version; step++) {
      checkSynchronous(`upgrade step ${step}`, upgrade[step])
      const result = upgrade[step]?.(root.state)
      if (result === undefined) continue
      if (legacy === undefined) checkResult(step, result, root.state, step === version ? initial() : undefined, isNew)
      root.state = legacy === undefined ? result : legacy.copy(result, 'state')
    }
    root.version = version
    if (invariant !== undefined && legacy === undefined) checkInvariant(invariant, root.state, scope)
    checkDeterministic(scope)
  }
}

/**
 * Throws if an upgrade step seems to have returned a value by accident. A step such as `(s) => (s.currency = 'EUR')`
 * returns the assigned value, which would replace the whole state.
 */
function checkResult(
  step: number,
  result: unknown,
  state: unknown,
  initial: unknown,
  isNew: (value: object) => boolean,
): void {
  const problem = result === state ? undefined : problemOfResult(result, state, initial, isNew)
  if (problem === undefined) return
  const advice = 'return the new state, or change the state in place and return nothing'
  throw new StateError(`upgrade step ${step} returned ${problem}, which is not a valid state: ${advice}`)
}

function problemOfResult(
  result: unknown,
  state: unknown,
  initial: unknown,
  isNew: (value: object) => boolean,
): string | undefined {
  if (!isObject(result)) return isObject(state) ? describe(result) : undefined
  if (isNew(result) && isObject(state) && Object.values(state).includes(result)) return 'the value of an assignment'
  if (!isObject(initial)) return undefined
  if (kindOf(result) !== kindOf(initial)) return `${kindOf(result)} where initial() returns ${kindOf(initial)}`
  const names = isPlain(initial) ? Object.keys(initial) : []
  const isUnrelated = names.length > 0 && !names.some((name) => Object.hasOwn(result, name))
  return isUnrelated ? 'an object without any property of the initial state' : undefined
}

const kindOf = (value: object): string => (isPlain(value) ? 'an object' : describe(value))
