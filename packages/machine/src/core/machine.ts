// A defined machine as the state machine that replicas host.
import { DecodeError, unreachable, type BytesPort, type Index, type Millis, Writer } from '@coppice/protocol'
import type {
  ChangeSink,
  EntryDeeds,
  RepeatRules,
  StateCapture,
  StateHashing,
  StateLoader,
  StateMachine,
  TimerRun,
} from '@coppice/replica'
import { copyOf } from './data/copy.js'
import type { Data } from './data/data.js'
import { checkedCommand, namedIn, problemOfInput, type AnyDefinition, type AnyQuery } from './definition.js'
import { CommandRunner, type Done, type Due, type Guard, type MachinePorts, type Whole } from './run-command.js'
import { Draft } from './state/draft.js'
import { newOutbox, OUTBOX_COMMANDS, OUTBOX_QUERIES, type Effect } from './outbox.js'
import { answersTo, isIncoming, RECEIVE, type IncomingCalls } from './received-calls.js'
import {
  answeredCalls,
  deadCall,
  HEARD,
  isHeard,
  OWN_GROUP,
  type Answer,
  type Heard,
  type SentCall,
} from './sent-calls.js'
import { StateBuild } from './state/build.js'
import { StateWalk } from './state/walk.js'
import { Agenda } from './timers.js'
import { MachineVersions, titleOf } from './versions.js'
import {
  decodeOperation,
  decodeQuery,
  decodeReply,
  encodeDone,
  encodeNoClock,
  isNoClock,
  type Operation,
  type Reply,
} from './wire.js'

const KIND_PUBLISHED = 0
/** Timers that one tick runs at the most; the rest stays due. */
const TIMERS_PER_TICK = 100
const HASHED_BYTES = 64 * 1024

/** What commands of one entry have in common. */
type Entry = Omit<Due, 'name' | 'command' | 'input'>

/** Name by name: a spread with further names behind it takes longer than all the rest of a command. */
const dueIn = (
  { nonce, index, part, elapsedMs }: Entry,
  name: string,
  command: Due['command'],
  input: unknown,
): Due => ({ name, command, input, nonce, index, part, elapsedMs })

/** Of several commands that one entry runs, each has another seed and other names. */
const partOf = (entry: Entry, part: number): Entry => ({ ...entry, part, nonce: entry.nonce + part })

type Failure = Extract<Reply, { kind: 'failed' }>

function answerIn(reply: Reply): Answer {
  if (reply.kind !== 'failed') return { result: reply.kind === 'done' ? reply.value : undefined }
  const { name, message, code } = reply
  return { error: { name, message, code } }
}

/** Throws a DecodeError. */
function callIn(bytes: Uint8Array, port: BytesPort): Pick<Extract<Operation, { kind: 'call' }>, 'name' | 'input'> {
  const operation = decodeOperation(bytes, 0, bytes.length, port)
  if (operation.kind === 'call') return operation
  throw new DecodeError('no call')
}

export class DefinedMachine implements StateMachine {
  readonly #versions: MachineVersions
  readonly #port: BytesPort
  readonly #guard: Guard
  readonly #runner: CommandRunner
  readonly #walks = new Set<StateWalk>()
  #whole: Whole
  #agenda = new Agenda()
  #version: Index = 0
  #elapsedMs: Millis = 0
  #timerRuns: TimerRun[] = []

  /** `definitions`: all versions that this program has, oldest first. */
  constructor(definitions: readonly AnyDefinition[], ports: MachinePorts) {
    const { bytes, guard, report } = ports
    this.#versions = new MachineVersions(definitions, guard, report)
    this.#port = bytes
    this.#guard = guard
    this.#runner = new CommandRunner(ports)
    const { initial, version } = definitions[0]!
    const state = guard('initial', () => copyOf(initial(), undefined, 'initial'))
    this.#whole = { version, state, timers: new Map(), outbox: newOutbox(), clock: undefined }
  }

  get digest(): string {
    return this.#versions.title
  }
  get versions(): readonly string[] {
    return this.#versions.titles
  }

  readonly repeats: RepeatRules = {
    isPossible: () => this.#whole.clock === undefined,
    isNeeded: (_buffer, _start, reply) => isNoClock(reply),
  }

  get problem(): string | undefined {
    return this.#versions.problemOf(this.#whole)
  }

  get deeds(): EntryDeeds | undefined {
    return this.#runner.deeds
  }

  use(title: string, index = this.#version): void {
    if (this.#versions.use(title, this.#whole, this.#beforeChange)) this.#version = index
  }

  validateOperation(buffer: Uint8Array, start: number, end: number): string | undefined {
    return this.#problemOf(() => {
      const operation = decodeOperation(buffer, start, end, this.#port)
      return operation.kind === 'call' ? this.#problemOfCall('command', operation) : undefined
    })
  }

  validateQuery(buffer: Uint8Array, start: number, end: number): string | undefined {
    return this.#problemOf(() => this.#problemOfCall('query', decodeQuery(buffer, start, end, this.#port)))
  }

  readsTime(): boolean {
    return true
  }

  apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    changes: ChangeSink,
  ): void {
    this.#elapsedMs = elapsedMs
    const operation = decodeOperation(buffer, start, end, this.#port)
    switch (operation.kind) {
      case 'setClock':
        return this.#setClock(index, operation.unixMs, out)
      case 'call': {
        // A client that finds no clock says what time it is, and calls again.
        if (this.#whole.clock === undefined) return encodeNoClock(out)
        const { name, input, nonce } = operation
        const entry: Entry = { nonce, index, part: 0, elapsedMs }
        if (name === RECEIVE) return this.#receive(input as unknown as IncomingCalls, entry, out, changes)
        if (name === HEARD) return this.#hear(input as unknown as Heard, entry, out, changes)
        const definition = this.#definition
        // One that is none came before the group changed its version.
        const command =
          namedIn(OUTBOX_COMMANDS, name) ?? namedIn(definition.commands, name) ?? checkedCommand(definition, name)
        return this.#run(dueIn(entry, name, command, input), out, changes)
      }
      default:
        return unreachable(operation)
    }
  }

  get #definition(): AnyDefinition {
    return this.#versions.definitionFor(this.#whole)
  }

  get timerRuns(): readonly TimerRun[] {
    return this.#timerRuns
  }

  get dueAt(): Millis {
    return this.#agenda.next(this.#whole.timers)?.[0] ?? Infinity
  }

  tick(index: Index, elapsedMs: Millis, changes: ChangeSink): void {
    this.#elapsedMs = elapsedMs
    this.#timerRuns = []
    const out = new Writer()
    for (let i = 0; i < TIMERS_PER_TICK; i++) {
      const [at, id] = this.#agenda.next(this.#whole.timers) ?? [Infinity, '']
      if (at > elapsedMs) return
      const { command: name, input, everyMs } = this.#whole.timers.get(id)!
      // Commands that a new version has no more are over with their timers.
      const command = namedIn(this.#definition.commands, name)
      this.#reset(id, everyMs === 0 || command === undefined ? undefined : at + everyMs)
      this.#version = index
      if (command === undefined) continue
      out.reset()
      this.#run({ name, command, input, nonce: i + 1, index, part: i, elapsedMs }, out, changes)
      const reply = decodeReply(out.buffer.subarray(0, out.length), this.#port)
      const failure = reply.kind === 'failed' ? `${reply.name}: ${reply.message}` : undefined
      this.#timerRuns.push({ command: name, failure })
    }
  }

  read(buffer: Uint8Array, start: number, end: number, out: Writer): Index {
    const { name, input } = decodeQuery(buffer, start, end, this.#port)
    const ofOutbox = Object.hasOwn(OUTBOX_QUERIES, name)
    const query: AnyQuery = ofOutbox ? OUTBOX_QUERIES[name]! : this.#definition.queries![name]!
    const { state, outbox } = this.#whole
    const draft = new Draft(() => undefined, `query ${name}`)
    const now = (this.#whole.clock ?? 0) + this.#elapsedMs
    this.#runner.answer(name, out, () =>
      encodeDone(query.look(draft.of(ofOutbox ? outbox : state), input, { now }), out, this.#port, ofOutbox),
    )
    draft.drop()
    return this.#version
  }

  /** Shows the program's state, which is not to be changed. */
  look(see: (state: unknown) => void): void {
    const draft = new Draft(() => undefined, 'who looks at the state')
    see(draft.of(this.#whole.state))
    draft.drop()
  }

  getState(): StateCapture {
    const { walk, end } = this.#walk()
    return { next: (maxBytes) => walk.next(maxBytes), release: end }
  }

  setState(): StateLoader {
    const build = new StateBuild(this.#port)
    return {
      add: (piece) => build.add(piece),
      finish: () => {
        const [whole, version, elapsedMs] = build.finish() as unknown as [Whole, Index, Millis]
        this.#whole = whole
        this.#runner.deeds?.forget()
        this.#version = version
        this.#elapsedMs = elapsedMs
        this.#agenda = new Agenda()
        for (const [id, { at }] of whole.timers) this.#agenda.add(at, id)
      },
    }
  }

  hashing(): StateHashing {
    const { walk, end } = this.#walk()
    let low = 0
    let high = 0
    const next = (): boolean => {
      const piece = walk.next(HASHED_BYTES)
      if (piece === undefined) return false
      const crc = this.#port.crc32(piece, 0, piece.length)
      low = Math.imul(low ^ crc, 0x01000193) >>> 0
      high = (Math.imul(high, 0x9e3779b1) + crc + piece.length) >>> 0
      return true
    }
    return {
      next: () => {
        const more = next()
        if (!more) end()
        return more
      },
      get value() {
        return `${high.toString(16).padStart(8, '0')}${low.toString(16).padStart(8, '0')}`
      },
      release: end,
    }
  }

  hash(): string {
    const hashing = this.hashing()
    while (hashing.next());
    return hashing.value
  }

  /** Another group calls: what comes again gets the answer that it had. */
  #receive(sent: IncomingCalls, entry: Entry, out: Writer, changes: ChangeSink): void {
    const known = this.#whole.received?.get(sent.from)
    const perform = (call: Uint8Array, part: number): Uint8Array => {
      const { name, input } = callIn(call, this.#port)
      return this.#perform(name, input, partOf(entry, part), changes)
    }
    const { answers, caller } = answersTo(sent, known, perform, this.#port)
    if (this.#whole.received === undefined) {
      this.#beforeChange(this.#whole)
      this.#whole.received = new Map()
    }
    this.#beforeChange(this.#whole.received)
    this.#whole.received.set(sent.from, caller)
    encodeDone(answers, out, this.#port)
  }

  /** Calls of this group were answered: that goes to their `then`, and the courier gets the next ones. */
  #hear(heard: Heard, entry: Entry, out: Writer, changes: ChangeSink): void {
    const { group } = heard
    const over = answeredCalls(this.#whole.outbox, heard).map(({ number, sent, reply }, part) => ({
      number,
      lost: this.#goOn(group, sent, reply, partOf(entry, part), changes),
    }))
    const settled = { group, over, since: this.#whole.clock, index: entry.index }
    this.#run(dueIn(partOf(entry, over.length), HEARD, OUTBOX_COMMANDS[HEARD]!, settled), out, changes)
  }

  /** Answers what nobody took: an error without a `then`, or an answer whose `then` has failed. */
  #goOn(group: string, sent: SentCall, bytes: Uint8Array, entry: Entry, changes: ChangeSink): Effect | undefined {
    const { then } = sent
    const reply = decodeReply(bytes, this.#port)
    if (then === undefined && reply.kind !== 'failed') return undefined
    const { name: command, input } = callIn(sent.call, this.#port)
    if (then === undefined) return deadCall({ group, command, input }, (reply as Failure).message)
    const asked = { input, ...answerIn(reply) }
    const taken = decodeReply(this.#perform(then, copyOf(asked), entry, changes), this.#port)
    return taken.kind === 'failed'
      ? deadCall({ group: OWN_GROUP, command: then, input: asked }, taken.message)
      : undefined
  }

  /** Runs a command that no client has sent, and answers its reply. */
  #perform(name: string, input: Data, entry: Entry, changes: ChangeSink): Uint8Array {
    const out = new Writer()
    const command = checkedCommand(this.#definition, name)
    this.#run(dueIn(entry, name, command, input), out, changes)
    return out.take()
  }

  #run(due: Due, out: Writer, changes: ChangeSink): void {
    const done = this.#runner.run(this.#definition, this.#whole, due, out, this.#beforeChange)
    if (done === undefined) return
    if (done.hasChanged) this.#version = due.index
    for (const [at, id] of done.timers) this.#agenda.add(at, id)
    this.#tell(done, changes)
  }

  #tell({ published }: Done, changes: ChangeSink): void {
    for (const { stream, topic, payload } of published) {
      const name = new Writer()
      name.grow(this.#port.utf8Length(topic))
      this.#port.writeUtf8(name.buffer, topic, 0)
      changes.change(stream, KIND_PUBLISHED, name.buffer, 0, name.length, payload, 0, payload.length)
    }
  }

  #setClock(index: Index, unixMs: Millis, out: Writer): void {
    encodeDone(undefined, out, this.#port)
    // The first word counts: time never goes back.
    if (this.#whole.clock !== undefined) return
    this.#beforeChange(this.#whole)
    this.#whole.clock = unixMs - this.#elapsedMs
    this.#version = index
  }

  /** The timer is due again `at`, or over. */
  #reset(id: string, at: Millis | undefined): void {
    const { timers } = this.#whole
    this.#beforeChange(timers)
    if (at === undefined) return void timers.delete(id)
    timers.set(id, { ...timers.get(id)!, at })
    this.#agenda.add(at, id)
  }

  readonly #beforeChange = (container: object): void => {
    for (const walk of this.#walks) walk.keep(container)
  }

  #walk(): { readonly walk: StateWalk; readonly end: () => void } {
    const walk = new StateWalk([this.#whole, this.#version, this.#elapsedMs], this.#port)
    this.#walks.add(walk)
    return { walk, end: () => void this.#walks.delete(walk) }
  }

  #problemOfCall(
    kind: 'command' | 'query',
    { name, input }: Pick<Extract<Operation, { kind: 'call' }>, 'name' | 'input'>,
  ): string | undefined {
    const { commands, queries = {} } = this.#definition
    if (kind === 'command' && (name === RECEIVE || name === HEARD)) return this.#problemOfCourier(name, input)
    if (Object.hasOwn(kind === 'command' ? OUTBOX_COMMANDS : OUTBOX_QUERIES, name)) return undefined
    const known = kind === 'command' ? commands : queries
    if (!Object.hasOwn(known, name)) return this.#unknown(kind, name)
    const problem = this.#guard(name, () => problemOfInput(known[name]!.schema, input))
    return problem === undefined ? undefined : `${name}: ${problem}`
  }

  /** What is no data is found before it is in the log. */
  #problemOfCourier(name: string, input: Data): string | undefined {
    if (name === RECEIVE && isIncoming(input)) for (const [, call] of input.calls) callIn(call, this.#port)
    else if (name === HEARD && isHeard(input))
      for (const [, reply] of input.answers ?? []) decodeReply(reply, this.#port)
    else return `${name} is for calls between groups, and this is none`
    return undefined
  }

  #unknown(kind: 'command' | 'query', name: string): string {
    return `machine ${titleOf(this.#definition)} has no ${kind} ${JSON.stringify(name.slice(0, 100))}`
  }

  #problemOf(look: () => string | undefined): string | undefined {
    try {
      return look()
    } catch (error) {
      if (error instanceof DecodeError) return `this group hosts the machine ${this.digest}, and that is no call of it`
      throw error
    }
  }
}
