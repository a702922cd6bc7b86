// Commands that run later. Timers are part of the state.
import {
  backoffMs,
  parseDuration,
  parseStoredDuration,
  plainDuration,
  shownDuration,
  type Duration,
  type Millis,
} from '@coppice/protocol'
import type { LogRules } from '../replay/log-rules.ts'
import { copyOf } from '../data/copy.ts'
import { StateError, type Data } from '../data/data.ts'
import { formerly, LEGACY } from '../replay/legacy-messages.ts'
import { parseInput, type AnyDefinition } from '../definition.ts'
import type { Timer } from '../root.ts'

/** A timer that runs once is dead after this many failures, which takes about half an hour. */
const MAX_TRIES = 12
const FIRST_BACKOFF_MS = 1_000
const MAX_BACKOFF_MS = 600_000

/** Returns the delay before a timer that runs once is retried after `tries` failures, or Infinity if it is dead. */
export const retryDelayMs = (tries: number): Millis =>
  tries >= MAX_TRIES ? Infinity : backoffMs(tries - 1, FIRST_BACKOFF_MS, MAX_BACKOFF_MS)

/** The timer functions of one command's context. */
export class Timers {
  readonly #root: { readonly timers: Map<string, Timer> }
  readonly #elapsedMs: Millis
  readonly #rules: LogRules
  readonly #commands: AnyDefinition['commands']

  constructor(
    root: { readonly timers: Map<string, Timer> },
    elapsedMs: Millis,
    commands: AnyDefinition['commands'],
    rules: LogRules,
  ) {
    this.#rules = rules
    this.#root = root
    this.#elapsedMs = elapsedMs
    this.#commands = commands
  }

  set(id: string, given: Duration, command: string, input: Data, repeats: boolean): string {
    const { immediateDelays, hasRawInput, records } = this.#rules
    // Where replicas run the commands, a log may hold one that was accepted with a delay without a unit, or one that was
    // refused for a Temporal.Duration.
    const isRecorded = records === 'outcomes'
    const delay = isRecorded ? plainDuration(given) : given
    const delayMs = isRecorded ? parseDuration(delay) : parseStoredDuration(delay)
    const shown = isRecorded ? shownDuration : JSON.stringify
    const isPast = typeof delay === 'number' ? delay <= 0 : delayMs === 0
    const isNow = immediateDelays === 'past' ? isPast : immediateDelays === 'zero' && delay === 0
    const ms = isNow && !repeats ? 1 : delayMs || undefined
    if (ms === undefined)
      throw formerly(
        new StateError(`${shown(given)} is not a valid delay: use milliseconds or a string such as '60s'`),
        LEGACY.delay(JSON.stringify(delay)),
      )
    const result = this.hasCommand(command)
      ? parseInput(this.#commands[command]!.schema, input)
      : { problem: 'there is no such command' }
    if ('problem' in result) throw new StateError(`a timer for ${command}: ${result.problem}`)
    const at = this.#elapsedMs + ms
    const timer = { at, command, input: copyOf(hasRawInput ? input : result.value), everyMs: repeats ? ms : 0 }
    this.#root.timers.set(id, hasRawInput ? { ...timer, isRaw: true } : timer)
    return id
  }

  hasCommand(command: string): boolean {
    return Object.hasOwn(this.#commands, command)
  }

  /** Makes a timer that has failed due at once. Returns false if there is no such timer. */
  retry(id: string): boolean {
    const timer = this.#root.timers.get(id)
    if (!timer?.tries) return false
    const at = Math.min(timer.at, this.#elapsedMs)
    this.#root.timers.set(id, { ...timer, at, tries: 0 })
    return true
  }

  cancel(id: string): boolean {
    return this.#root.timers.delete(id)
  }
}
