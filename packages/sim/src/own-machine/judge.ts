// Checks the answers that clients received against a single state machine that executes the committed log in order.
// That order is known, so no search is needed. Each command has its log index, and each query must match the state
// after some entry.
import type { BytesPort, Index, Millis, Writer } from '@coppice/protocol'
import { Writer as Output } from '@coppice/protocol'
import type { ChangeSink, StateMachine, TimerRun } from '@coppice/replica'
import { check } from '../kernel/violation.ts'
import { OpenQueries } from './open-queries.ts'
import type { RecordedCall } from './recorded-clerk.ts'

/** A committed command, and the state machine's answer at its index. */
interface Executed {
  readonly index: Index
  readonly answer: string
}

/** The answers to one query over time. Each answer is valid from its index until the index of the next answer. */
type Answers = (readonly [from: Index, answer: string])[]

/** Limits the timers that run after the end of the log, because a recurring timer would never stop. */
const MAX_TICKS = 1_000
const NOBODY: ChangeSink = { change: () => undefined }

/** The expected results, computed by applying the committed log to a fresh state machine. */
export class Truth {
  readonly executed = new Map<string, Executed[]>()
  readonly #open: OpenQueries
  readonly #answers = new Map<RecordedCall, Answers>()
  readonly #machine: StateMachine
  readonly #bytes: BytesPort
  readonly #onEntry: (index: Index) => void
  readonly #out = new Output()
  /** The end of the log, and the log's time there. */
  #end: { readonly index: Index; readonly elapsedMs: Millis } = { index: 0, elapsedMs: 0 }

  /** `onEntry` is called after the state machine has applied an entry. */
  constructor(
    machine: StateMachine,
    calls: readonly RecordedCall[],
    bytes: BytesPort,
    onEntry: (index: Index) => void,
  ) {
    this.#machine = machine
    this.#bytes = bytes
    this.#onEntry = onEntry
    this.#open = new OpenQueries(calls)
    this.#look(0)
  }

  /** The state machine to which the log is applied. */
  get listening(): StateMachine {
    const own = {
      apply: (
        index: Index,
        elapsedMs: Millis,
        buffer: Uint8Array,
        start: number,
        end: number,
        out: Writer,
        changes: ChangeSink,
      ) => {
        this.#end = { index, elapsedMs }
        const from = out.length
        this.#machine.apply(index, elapsedMs, buffer, start, end, out, changes)
        const asked = this.#text(buffer, start, end)
        const executed = this.executed.get(asked) ?? []
        this.executed.set(asked, [...executed, { index, answer: this.#text(out.buffer, from, out.length) }])
        this.#open.did(asked)
        this.#look(index)
      },
      tick: (index: Index, elapsedMs: Millis, changes: ChangeSink) => {
        this.#end = { index, elapsedMs }
        this.#machine.tick?.(index, elapsedMs, changes)
        this.#look(index)
      },
    }
    return overlaid(this.#machine, own)
  }

  /**
   * Runs the timers that are due within `ms` after the end of the log. Time jumps from each timer to the next. `onRun`
   * is called for each timer that runs, with the time since the end of the log.
   */
  goOn(ms: Millis, onRun: (afterMs: Millis, run: TimerRun) => void): void {
    const { elapsedMs } = this.#end
    for (let i = 1; i <= MAX_TICKS; i++) {
      const at = Math.max(this.#machine.dueAt ?? Infinity, elapsedMs)
      if (at > elapsedMs + ms) return
      const index = this.#end.index + i
      this.#machine.tick!(index, at, NOBODY)
      for (const run of this.#machine.timerRuns ?? []) onRun(at - elapsedMs, run)
      this.#onEntry(index)
    }
  }

  /**
   * Finds the first log entry, at index `from` or later, after which the query would return the answer that its client
   * received. Returns that entry's index, or undefined if there is none.
   */
  whereAnswered(query: RecordedCall, from: Index): Index | undefined {
    const { answer } = query
    const answers = this.#answers.get(query) ?? []
    const after = answers.findIndex(([index]) => index > from)
    const [now] = answers.slice((after === -1 ? answers.length : after) - 1)
    if (now?.[1] === answer) return from
    return after === -1 ? undefined : answers.slice(after).find((each) => each[1] === answer)?.[0]
  }

  #look(index: Index): void {
    /** Caches the answer to each distinct query in the current state. */
    const known = new Map<string, string>()
    this.#open.look((query) => {
      const answer = known.get(query.asked) ?? this.#ask(query.asked)
      known.set(query.asked, answer)
      const answers = this.#answers.get(query) ?? []
      this.#answers.set(query, answers)
      if (answers.at(-1)?.[1] !== answer) answers.push([index, answer])
      return answers.some(([, each]) => each === query.answer)
    })
    if (index > 0) this.#onEntry(index)
  }

  #ask(query: string): string {
    const bytes = new Uint8Array(query.length)
    this.#bytes.writeLatin1(bytes, query, 0)
    this.#out.reset()
    this.#machine.read(bytes, 0, bytes.length, this.#out)
    return this.#text(this.#out.buffer, 0, this.#out.length)
  }

  #text(bytes: Uint8Array, start: number, end: number): string {
    return this.#bytes.latin1(bytes, start, end)
  }
}

/** Throws a Violation that names the first call with a wrong answer. `describe` describes a call. */
export function judge(calls: readonly RecordedCall[], truth: Truth, describe: (call: RecordedCall) => string): void {
  const endpoints = calls.flatMap((call) => [
    { at: call.begun, call, isEnd: false },
    ...(call.answer === undefined ? [] : [{ at: call.ended, call, isEnd: true }]),
  ])
  endpoints.sort((a, b) => a.at - b.at)
  /** The highest log index of any call that has completed so far. */
  let floor = 0
  const above = new Map<RecordedCall, Index>()
  const places = new Map<RecordedCall, Index>()
  for (const { call, isEnd } of endpoints) {
    if (!isEnd) above.set(call, floor)
    else {
      const place = placeOf(call, above.get(call)!, truth, describe)
      places.set(call, place)
      floor = Math.max(floor, place)
    }
  }
  // A call that started after another one completed must follow it in the log.
  let next = Infinity
  for (const { call, isEnd } of endpoints.reverse()) {
    if (isEnd) {
      const place = places.get(call)!
      check(place < next, 'history', () => `${describe(call)} saw what was asked for only later, at index ${next}`)
    } else if (call.kind === 'command') next = Math.min(next, truth.executed.get(call.asked)?.[0]?.index ?? Infinity)
  }
  for (const call of calls) checkTimes(call, truth, describe)
}

function placeOf(call: RecordedCall, from: Index, truth: Truth, describe: (call: RecordedCall) => string): Index {
  if (call.kind === 'query') {
    const place = truth.whereAnswered(call, from)
    check(
      place !== undefined,
      'history',
      () => `${describe(call)} was never so since the entries that it must have seen`,
    )
    return place!
  }
  const [executed] = truth.executed.get(call.asked) ?? []
  check(executed !== undefined, 'I6', () => `${describe(call)} was answered, and is not in the log`)
  check(executed!.answer === call.answer, 'history', () => `${describe(call)} has another answer by the log`)
  check(
    executed!.index > from,
    'history',
    () => `${describe(call)} stands in the log before what had ended when it began`,
  )
  return executed!.index
}

function checkTimes(call: RecordedCall, truth: Truth, describe: (call: RecordedCall) => string): void {
  if (call.kind === 'query') return
  const times = truth.executed.get(call.asked)?.length ?? 0
  check(times <= (call.never ? 0 : 1), 'I6', () => `${describe(call)} was done ${times} times`)
}

/** Returns the state machine with some of its methods replaced. */
export function overlaid(machine: StateMachine, own: Partial<StateMachine>): StateMachine {
  return new Proxy(machine, {
    get(target, name) {
      if (Object.hasOwn(own, name) && name in target) return own[name as keyof StateMachine]
      const value: unknown = Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
