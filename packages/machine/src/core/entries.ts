// Runs log entries: calls from clients, calls between groups and their replies, and timers.
import { assert, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { ChangeSink, LocalInputs, TimerRun } from '@coppice/replica'
import { correctedShift, decodeStamp, encodeStamp, nextStamp, nowAt, shiftOf } from './clock.ts'
import { hasExpiredKey, SCANNING_TAKE, sweepKeys } from './replay/unindexed-work.ts'
import { copyOf } from './data/copy.ts'
import type { Data } from './data/data.ts'
import { pooled } from './data/pooled.ts'
import { resolveMarks, type MarkedInput } from './run/marked-input.ts'
import { commandInput, withDefaults } from './run/defaults.ts'
import { checkedCommand, namedIn, type AnyCommand } from './definition.ts'
import { hasOtherInput, MAX_KEYS, ONCE, recallReply, rememberReply, type KeyedCall } from './work/idempotency.ts'
import { TAKE } from './work/leases.ts'
import { OUTBOX_COMMANDS } from './work/outbox.ts'
import { KIND_PUBLISHED } from './outcomes.ts'
import type { MachinePorts } from './ports.ts'
import { answersTo, RECEIVE, type IncomingCalls } from './work/received-calls.ts'
import type { RootHolder } from './root-holder.ts'
import type { Effect, SentCall, Timer } from './root.ts'
import { CommandTask, type Invocation } from './run/run-command.ts'
import {
  answeredCalls,
  deadCall,
  ACKNOWLEDGMENT,
  OWN_GROUP,
  type Answer,
  type Acknowledgment,
} from './work/sent-calls.ts'
import type { Supervisor } from './run/supervisor.ts'
import type { Outcome, Position } from './task.ts'
import { retryDelayMs } from './work/timers.ts'
import type { MachineVersions } from './versions.ts'
import {
  decodeCall,
  decodeOperation,
  decodeReply,
  encodeDone,
  encodeNoClock,
  failedReply,
  isDone,
  formOf,
  SKIP,
  type Call,
} from './wire.ts'

/** One tick runs timers up to these limits on their number and outcomes. The others remain due. */
const TIMERS_PER_TICK = 100
const BYTES_PER_TICK = 8 * 1024 * 1024
/** One tick frees at most this many expired idempotency keys. */
const KEYS_PER_TICK = 2_000
/** Keys are freed at multiples of this time, so that they share ticks. */
const KEY_SWEEP_MS = 1_000
/** The part of an entry under which the primary notes a new `Stamp`. */
const STAMP_PART = 0xffff_ffff
/** A timer that exceeds a limit waits at least this long, so that it cannot keep the group stalled. */
const OVERRUN_BACKOFF_MS = 60_000

/** An operation that the replica has said it will apply (see `expect`), and has not applied yet. */
interface Expected {
  readonly index: Index
  readonly elapsedMs: Millis
  readonly bytes: Uint8Array
  readonly call: Call | undefined
  /** Set once the command has run as part of a batch. Its changes are in the state from then on. */
  ran?: { readonly name: string; readonly outcome: Outcome }
}

export class Entries {
  /** The last entry that changed the state. */
  lastChange: Index = 0
  /** The log's time at the last entry. */
  elapsedMs: Millis = 0
  /** Undefined until a replica hosts the machine. */
  inputs: LocalInputs | undefined
  readonly #holder: RootHolder
  readonly #versions: MachineVersions
  readonly #supervisor: Supervisor
  readonly #ports: MachinePorts
  readonly #expected: Expected[] = []
  #nextExpected = 0

  constructor(holder: RootHolder, versions: MachineVersions, supervisor: Supervisor, ports: MachinePorts) {
    this.#holder = holder
    this.#versions = versions
    this.#supervisor = supervisor
    this.#ports = ports
  }

  /**
   * True while the state may already contain the changes of commands that ran early in a batch, before the replica
   * called `apply` for them.
   */
  get isAhead(): boolean {
    return this.#expected.length > 0
  }

  /**
   * Registers an operation that the replica will apply soon, so that its command can run in one batch with the
   * preceding commands.
   */
  expect(index: Index, elapsedMs: Millis, operation: Uint8Array): void {
    if (!this.#supervisor.limitsEntries || index <= (this.#expected.at(-1)?.index ?? 0)) return
    const bytes = pooled((out) => out.raw(operation))
    const decoded = decodeOperation(bytes, 0, bytes.length, this.#ports.bytes)
    const isPlainCall = decoded.kind === 'call' && ![RECEIVE, ACKNOWLEDGMENT, SKIP, ONCE].includes(decoded.name)
    this.#expected.push({ index, elapsedMs, bytes, call: isPlainCall ? decoded : undefined })
  }

  apply(index: Index, elapsedMs: Millis, bytes: Uint8Array, out: Writer, changes: ChangeSink): void {
    // A command that has run early has the stamp of the first command of its batch.
    if (this.#expected[this.#nextExpected]?.ran === undefined) this.#restamp(index, elapsedMs - this.elapsedMs)
    this.elapsedMs = elapsedMs
    const ran = this.#takeExpected(index)
    if (ran !== undefined) return out.raw(this.#record(ran.name, index, ran.outcome, changes))
    const operation = decodeOperation(bytes, 0, bytes.length, this.#ports.bytes)
    if (operation.kind === 'setClock') return this.#setClock(index, operation.unixMs - elapsedMs, out)
    // The group's clock is not set yet. This reply makes the client set the clock and send the command again.
    if (this.#holder.root.clock === undefined) return encodeNoClock(out)
    const { name, input, nonce } = operation
    const position = { index, part: 0, nonce, elapsedMs }
    if (name === RECEIVE) this.#receive(input as unknown as IncomingCalls, position, out, changes)
    else if (name === ACKNOWLEDGMENT) this.#onAcknowledgment(input as unknown as Acknowledgment, position, out, changes)
    else if (name === SKIP) this.#skip(input as Index, index, out)
    else if (name === ONCE) out.raw(this.#runOnce(input as unknown as KeyedCall, position, changes))
    else out.raw(this.#run(this.#invocationOf(operation, bytes), position, changes))
  }

  /** The time at which a tick has work to do, in milliseconds since `Root.clock`. */
  get workAt(): Millis {
    const { root, work } = this.#holder
    if (root.poisoned !== undefined) return Infinity
    const [key] = this.#supervisor.rules.indexesWork ? work.nextKeys(root, 1) : []
    const keyAt = key === undefined ? Infinity : Math.ceil(key.at / KEY_SWEEP_MS) * KEY_SWEEP_MS - root.clock!
    return Math.min(keyAt, work.nextTimer(root)?.at ?? Infinity)
  }

  /** Frees the expired idempotency keys, and runs the timers that are due. */
  tick(index: Index, elapsedMs: Millis, changes: ChangeSink): TimerRun[] {
    this.#restamp(index, elapsedMs - this.elapsedMs)
    this.elapsedMs = elapsedMs
    const { rules } = this.#supervisor
    if (rules.indexesWork) this.#freeKeys(index, nowAt(this.#holder.root, elapsedMs))
    const timeMs = elapsedMs + shiftOf(this.#holder.root)
    const runs: TimerRun[] = []
    for (let part = 0; part < TIMERS_PER_TICK; part++) {
      const { at, id } = this.#holder.work.nextTimer(this.#holder.root) ?? { at: Infinity, id: '' }
      if (at > timeMs) break
      const timer = this.#holder.root.timers.get(id)!
      const { command: name, input, everyMs, isRaw, tries = 0 } = timer
      // An upgrade may have removed the command.
      const command = namedIn(this.#versions.definition.commands, name)
      this.#reschedule(id, everyMs === 0 || command === undefined ? undefined : at + everyMs)
      this.lastChange = index
      if (command === undefined && !rules.managesWork) continue
      const invocation = {
        name,
        command: isRaw || command === undefined ? checkedCommand(this.#versions.definition, name) : command,
        input: () => withDefaults(isRaw || rules.defaults !== 'always' ? undefined : command?.schema, copyOf(input)),
        retryKey: () => `timer ${id} at ${at}`,
      }
      const outcome = this.#supervisor.runOne(this.#task(invocation, { index, part, nonce: part + 1, elapsedMs }))
      const reply = decodeReply(this.#record(name, index, outcome, changes), this.#ports.bytes)
      const failure = reply.kind === 'failed' ? `${reply.name}: ${reply.message}` : undefined
      runs.push({ command: name, failure })
      const hasOverrun = reply.kind === 'failed' && reply.name === 'LimitError' && reply.code !== 'STATE_TOO_LARGE'
      const earliest = hasOverrun ? timeMs + OVERRUN_BACKOFF_MS : -Infinity
      if (failure !== undefined && rules.managesWork) {
        const isDead = command === undefined || (outcome.overrun === 'host' && rules.records === 'outcomes')
        const next = isDead ? Infinity : everyMs > 0 ? at + everyMs : timeMs + retryDelayMs(tries + 1)
        this.#putTimer(id, { ...timer, at: Math.max(next, earliest), tries: tries + 1, error: failure })
      } else if (hasOverrun && everyMs > 0) this.#reschedule(id, Math.max(at + everyMs, earliest))
      else if (tries > 0 && this.#holder.root.timers.has(id)) {
        const { tries: _, error: __, ...recovered } = this.#holder.root.timers.get(id)!
        this.#putTimer(id, recovered)
      }
      if (hasOverrun || this.#holder.outcomes.length > BYTES_PER_TICK) break
    }
    return runs
  }

  #freeKeys(index: Index, now: Millis): void {
    const { root, work } = this.#holder
    if ((work.nextKeys(root, 1)[0]?.at ?? Infinity) > now) return
    const expired = work.nextKeys(root, KEYS_PER_TICK).filter(({ at }) => at <= now)
    this.#holder.update(({ keys }) => expired.forEach(({ id }) => keys!.delete(id)))
    this.lastChange = index
  }

  #putTimer(id: string, timer: Timer): void {
    this.#holder.update(({ timers }) => timers.set(id, { ...timer, input: copyOf(timer.input) }))
  }

  /**
   * Returns the outcome of the call at `index` if `expect` has registered it. If the call has not run yet, this first
   * runs it in one batch with the registered calls that follow.
   */
  #takeExpected(index: Index): Expected['ran'] {
    const queue = this.#expected
    const start = this.#nextExpected
    const head = queue[start]
    if (head === undefined || head.index > index) return undefined
    assert(head.index === index, `entry ${head.index} was announced but not applied`)
    if (head.ran === undefined && head.call !== undefined && this.#holder.root.clock !== undefined) {
      const tasks: CommandTask[] = []
      const taskAt = (i: number): CommandTask | undefined => {
        const next = queue[start + i]
        if (next?.call === undefined) return undefined
        const position = { index: next.index, part: 0, nonce: next.call.nonce, elapsedMs: next.elapsedMs }
        return (tasks[i] = this.#task(this.#invocationOf(next.call, next.bytes), position))
      }
      this.#supervisor.run(taskAt).forEach((outcome, i) => (queue[start + i]!.ran = { name: tasks[i]!.name, outcome }))
    }
    if (++this.#nextExpected === queue.length) this.#nextExpected = queue.length = 0
    return head.ran
  }

  #invocationOf(call: Call, bytes: Uint8Array): Invocation {
    const { definition } = this.#versions
    const port = this.#ports.bytes
    const { rules } = this.#supervisor
    const { form, name } = formOf(call.name)
    const builtIn = call.name === TAKE && !rules.indexesWork ? SCANNING_TAKE : namedIn(OUTBOX_COMMANDS, call.name)
    const parsedByClient = form === 'raw' ? undefined : (builtIn ?? namedIn(definition.commands, name))
    let uses = 0
    return {
      name,
      command: parsedByClient ?? checkedCommand(definition, name),
      isBuiltIn: builtIn !== undefined,
      input: () => {
        const { input } = uses++ === 0 ? call : decodeCall(bytes, port)
        if (form === 'marked')
          return resolveMarks(parsedByClient?.schema, input as unknown as MarkedInput, this.#ports.guard)
        return commandInput(rules, definition, parsedByClient?.schema, input)
      },
      retryKey: () => `${name} ${call.nonce} ${port.crc32(bytes, 0, bytes.length)}`,
    }
  }

  #task(invocation: Invocation, position: Position): CommandTask {
    return new CommandTask(invocation, position, this.#versions.definition, this.#holder, this.#ports)
  }

  /** Runs a command and returns its reply. */
  #run(invocation: Invocation, position: Position, changes: ChangeSink): Uint8Array {
    const outcome = this.#supervisor.runOne(this.#task(invocation, position))
    return this.#record(invocation.name, position.index, outcome, changes)
  }

  /**
   * Runs a command that no client sent directly, such as a call from another group. One entry can run several such
   * commands. `part` numbers them, so that each gets its own random seed and ids.
   */
  #runPart(
    name: string,
    command: AnyCommand,
    input: Data,
    entry: Position,
    part: number,
    changes: ChangeSink,
  ): Uint8Array {
    const nonce = entry.nonce + part
    const copy = (): Data => copyOf(input, '', undefined, Infinity)
    return this.#run(
      {
        name,
        command,
        isBuiltIn: command === OUTBOX_COMMANDS[ACKNOWLEDGMENT],
        input: copy,
        retryKey: () => `${name} ${nonce}`,
      },
      { ...entry, part, nonce },
      changes,
    )
  }

  /** Does the bookkeeping for a command whose changes are already in the state, and returns its reply. */
  #record(name: string, index: Index, outcome: Outcome, changes: ChangeSink): Uint8Array {
    const { reply, commit, patch, published, isPoisoned } = outcome
    const port = this.#ports.bytes
    if (patch !== undefined) this.#holder.outcomes.patch(patch)
    if (isPoisoned === true) this.#holder.update((root) => (root.poisoned ??= new Map()).set(index, name))
    if (commit !== undefined || isPoisoned === true) this.lastChange = index
    for (const { stream, topic, payload } of published ?? []) {
      const encoded = new Uint8Array(port.utf8Length(topic))
      port.writeUtf8(encoded, topic, 0)
      this.#holder.outcomes.event(stream, encoded, payload)
      changes.change(stream, KIND_PUBLISHED, encoded, 0, encoded.length, payload, 0, payload.length)
    }
    return reply
  }

  /**
   * Runs a batch of calls from another group. A call that has already run is not run again, and gets its stored reply.
   */
  #receive(sent: IncomingCalls, entry: Position, out: Writer, changes: ChangeSink): void {
    const port = this.#ports.bytes
    const perform = (call: Uint8Array, part: number): Uint8Array => {
      const { name, input } = decodeCall(call, port)
      return this.#runPart(name, checkedCommand(this.#versions.definition, name), input, entry, part, changes)
    }
    const { answers, caller } = answersTo(sent, this.#holder.root.received?.get(sent.from), perform, port)
    this.#holder.update((root) => (root.received ??= new Map()).set(sent.from, caller))
    if (this.#supervisor.rules.records === 'outcomes') this.lastChange = entry.index
    encodeDone(answers, out, port)
  }

  /**
   * Passes each reply from another group to the `then` command of its call, and returns the next batch of calls to the
   * courier, which delivers them.
   */
  #onAcknowledgment(acknowledgment: Acknowledgment, entry: Position, out: Writer, changes: ChangeSink): void {
    const { group } = acknowledgment
    const finished = answeredCalls(this.#holder.root.outbox, acknowledgment).map(({ number, sent, reply }, part) => ({
      number,
      dead: this.#continueWith(group, sent, reply, entry, part, changes),
    }))
    const settled = { group, finished, since: this.#holder.root.clock, index: entry.index } as unknown as Data
    out.raw(this.#runPart(ACKNOWLEDGMENT, OUTBOX_COMMANDS[ACKNOWLEDGMENT]!, settled, entry, finished.length, changes))
  }

  /**
   * Runs the call's `then` command, if any, with the reply. Returns a dead effect (a failure kept for an operator) if
   * the `then` command fails, or if the call failed and has no `then` command.
   */
  #continueWith(
    group: string,
    { call, then }: SentCall,
    bytes: Uint8Array,
    entry: Position,
    part: number,
    changes: ChangeSink,
  ): Effect | undefined {
    const port = this.#ports.bytes
    const reply = decodeReply(bytes, port)
    if (then === undefined && reply.kind !== 'failed') return undefined
    const { name: command, input } = decodeCall(call, port)
    const answer: Answer =
      reply.kind === 'failed'
        ? { error: { name: reply.name, message: reply.message, code: reply.code } }
        : { result: reply.kind === 'done' ? reply.value : undefined }
    if (then === undefined) return deadCall({ group, command, input }, 'error' in answer ? answer.error.message : '')
    const argument = { input, ...answer }
    const next = checkedCommand(this.#versions.definition, then)
    const result = decodeReply(this.#runPart(then, next, argument, entry, part, changes), port)
    if (result.kind !== 'failed') return undefined
    return deadCall({ group: OWN_GROUP, command: then, input: argument }, result.message)
  }

  /**
   * Applies an operator's decision to skip a poisoned entry, which is an entry that exceeded a limit during replay and
   * blocks the group.
   */
  #skip(poisoned: Index, index: Index, out: Writer): void {
    const command = this.#holder.root.poisoned?.get(poisoned)
    this.#holder.update((root) => {
      root.poisoned?.delete(poisoned)
      if (root.poisoned?.size === 0) delete root.poisoned
    })
    this.lastChange = index
    encodeDone(command, out, this.#ports.bytes)
  }

  #setClock(index: Index, originMs: Millis, out: Writer): void {
    encodeDone(undefined, out, this.#ports.bytes)
    // Only the first client sets the clock, so that time never goes back.
    if (this.#holder.root.clock !== undefined) return
    this.#holder.update((root) => (root.clock = originMs))
    this.lastChange = index
    // No command has seen the client's time yet, so the primary may correct it in either direction.
    this.#restamp(index, Infinity)
  }

  /** Lets the primary correct the group's clock before entry `index`, which comes `passedMs` after the previous one. */
  #restamp(index: Index, passedMs: Millis): void {
    const { root } = this.#holder
    const { inputs } = this
    const port = this.#ports.bytes
    const { rules, aborts } = this.#supervisor
    if (root.clock === undefined || !rules.hasWallClock) return
    const choose = (): Uint8Array | undefined => {
      const stamp = inputs && nextStamp(root, correctedShift(root, inputs.originMs(), passedMs), index, inputs.random)
      return stamp && encodeStamp(stamp, port)
    }
    const noted = rules.records === 'aborts' ? aborts.decide(index, STAMP_PART, choose) : choose()
    if (noted === undefined) return
    this.#holder.update((draft) => (draft.stamp = decodeStamp(noted, port)))
    this.lastChange = index
  }

  /** Runs a call unless its idempotency key is known, and returns its reply. */
  #runOnce([key, ttlMs, bytes, fingerprints = []]: KeyedCall, position: Position, changes: ChangeSink): Uint8Array {
    const port = this.#ports.bytes
    const invocation = this.#invocationOf({ ...decodeCall(bytes, port), nonce: position.nonce }, bytes)
    const { name: command } = invocation
    const now = nowAt(this.#holder.root, position.elapsedMs)
    const known = recallReply(this.#holder.root, key, now)
    if (known?.command === command) {
      if (!hasOtherInput(known, fingerprints)) return known.reply
      const message = `${command}: the idempotency key was already used with another input, and that call was applied`
      return failedReply({ name: 'StateError', message, code: 'IDEMPOTENCY_CONFLICT' }, port)
    }
    if (known !== undefined) {
      const message = `${command}: the idempotency key was already used for a call of ${known.command}`
      return failedReply({ name: 'StateError', message, code: 'INVALID_ARGUMENT' }, port)
    }
    const { indexesWork } = this.#supervisor.rules
    const addsData = (): boolean => indexesWork || !hasExpiredKey(this.#holder.root, now)
    if ((this.#holder.root.keys?.size ?? 0) >= MAX_KEYS && addsData()) {
      const message = `${command}: a group remembers at most ${MAX_KEYS} idempotency keys: use a shorter idempotencyTtl`
      return failedReply({ name: 'StateError', message, code: 'TOO_LARGE' }, port)
    }
    const reply = this.#run({ ...invocation, addsData }, position, changes)
    if (!isDone(reply)) return reply
    this.#holder.update((root) => {
      if (!indexesWork) sweepKeys(root, now)
      const inputs = indexesWork && fingerprints.length > 0 ? { inputs: fingerprints.join() } : {}
      rememberReply(root, key, { command, reply, until: now + ttlMs, ...inputs })
    })
    this.lastChange = position.index
    return reply
  }

  /** Makes a timer due at `at`, or removes it if `at` is undefined. */
  #reschedule(id: string, at: Millis | undefined): void {
    this.#holder.update(({ timers }) => {
      if (at === undefined) timers.delete(id)
      else Object.assign(timers.get(id)!, { at })
    })
  }
}
