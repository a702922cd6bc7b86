// The context of one run of a command. Scheduled work is written to the state, so it commits with the command.
import {
  isName,
  MAX_TOPIC_BYTES,
  MAX_VALUE_BYTES,
  problemOfText,
  type BytesPort,
  type Duration,
  type Millis,
} from '@coppice/protocol'
import { STREAM_EFFECTS, STREAM_PUBLISHED, type Context, type WorkContext } from '../context.ts'
import { copyOf } from '../data/copy.ts'
import { describe, MAX_LEAF_BYTES, StateError, stateError, type Data } from '../data/data.ts'
import { encodeData, encodedSize } from '../data/encode.ts'
import { formerly, LEGACY } from '../replay/legacy-messages.ts'
import { pooled } from '../data/pooled.ts'
import type { LegacyDraft } from '../replay/drafts/draft.ts'
import type { RootHolder } from '../root-holder.ts'
import type { Effect, GroupCall, Root } from '../root.ts'
import { addCall } from '../work/sent-calls.ts'
import type { Position, PublishedBytes } from '../task.ts'
import type { Timers } from '../work/timers.ts'
import { encodeCall } from '../wire.ts'
import type { Due } from '../work/work-index.ts'

export class CommandContext implements Context, WorkContext {
  readonly now: Millis
  readonly random: () => number
  readonly #published: { readonly stream: number; readonly topic: string; readonly value: Data }[] = []
  readonly #position: Position
  readonly #timers: Timers
  readonly #root: Pick<Root, 'outbox' | 'stamp'>
  readonly #port: BytesPort
  readonly #legacy: LegacyDraft | undefined
  /** Undefined before log format 7. */
  readonly #holder: RootHolder | undefined
  #ids = 0

  constructor(
    position: Position,
    now: Millis,
    random: () => number,
    timers: Timers,
    root: Pick<Root, 'outbox' | 'stamp'>,
    port: BytesPort,
    legacy: LegacyDraft | undefined,
    holder: RootHolder | undefined,
  ) {
    this.now = now
    this.random = random
    this.#holder = holder
    this.#position = position
    this.#timers = timers
    this.#root = root
    this.#port = port
    this.#legacy = legacy
  }

  /** See `Sources.unique`. */
  get unique(): string {
    const { index, part } = this.#position
    return `${index.toString(36)}.${part}.${this.#root.stamp?.identity ?? ''}`
  }

  id(): string {
    // In older log formats, every replica runs the command, and the id is only the serial.
    if (this.#holder === undefined) return this.serial()
    const word = (): string =>
      Math.floor(this.random() * 2 ** 32)
        .toString(36)
        .padStart(7, '0')
    return `${this.serial()}-${word()}${word()}${word()}${word()}`
  }

  serial(): string {
    const { index, part } = this.#position
    const entry = part === 0 ? index.toString(36) : `${index.toString(36)}.${part.toString(36)}`
    return `${entry}-${(this.#ids++).toString(36)}`
  }

  after(delay: Duration, command: string, input?: Data): string {
    return this.#timers.set(this.serial(), delay, command, input, false)
  }

  every(period: Duration, command: string, input?: Data): string {
    return this.#timers.set(this.serial(), period, command, input, true)
  }

  cancel(timer: string): boolean {
    return this.#timers.cancel(timer)
  }

  retryTimer(timer: string): boolean {
    return this.#timers.retry(timer)
  }

  emit(name: string, payload?: Data): void {
    checkTopic(name)
    if (name.startsWith('$'))
      throw formerly(
        new StateError(`an effect cannot be named ${name}: names with $ are reserved`),
        LEGACY.effectName(name),
      )
    const copy = this.#capture(payload, `the payload of ${name}`)
    if (this.#holder !== undefined && this.sizeOf(copy) > MAX_LEAF_BYTES)
      throw stateError('TOO_LARGE', `the payload of ${name} is above the limit of ${MAX_LEAF_BYTES} bytes`)
    const identity = this.#root.stamp?.identity
    const id = identity === undefined ? this.serial() : `${this.serial()}-${identity}`
    this.addEffect(id, { name, payload: copy, tries: 0, notBefore: this.now })
  }

  call(group: string, command: string, input?: Data, { then }: { readonly then?: string } = {}): void {
    if (!isName(group))
      throw formerly(
        new StateError(`${JSON.stringify(group)} is not a valid group name`),
        LEGACY.groupName(JSON.stringify(group)),
      )
    if (typeof command !== 'string')
      throw formerly(
        new StateError(`a call to ${group} needs a command name, not ${describe(command)}`),
        LEGACY.commandName(group, describe(command)),
      )
    if (then !== undefined && !this.#timers.hasCommand(then))
      throw formerly(
        new StateError(`a call of ${command} in ${group}: there is no command ${then} to receive the reply`),
        LEGACY.noThen(command, group, then),
      )
    this.addCall({ group, command, input, ...(then === undefined ? {} : { then }) })
  }

  publish(topic: string, value?: Data): void {
    checkTopic(topic)
    this.#published.push({ stream: STREAM_PUBLISHED, topic, value: this.#capture(value, `the value of ${topic}`) })
  }

  /**
   * Queues a call to another group. `isEnvelope` allows the input to be nested more deeply than usual, which a retried
   * call needs if its input wraps the reply to another call.
   */
  addCall({ group, command, input, then }: GroupCall, isEnvelope = false): void {
    const call = encodeCall(command, input, 0, this.#port, isEnvelope)
    if (call.length > MAX_VALUE_BYTES)
      throw new StateError(`a call of ${command} with ${call.length} bytes is above the limit of ${MAX_VALUE_BYTES}`)
    addCall(this.#root.outbox, group, { call, ...(then === undefined ? {} : { then }) }, this)
  }

  /** Queues an effect and notifies the workers. */
  addEffect(id: string, effect: Effect): void {
    this.#root.outbox.waiting.set(id, effect)
    this.#published.push({ stream: STREAM_EFFECTS, topic: effect.name, value: undefined })
  }

  nextEffects(names: readonly string[], count: number): readonly Due[] {
    const { work, root } = this.#holder!
    return work.nextEffects(root, names, count)
  }

  sizeOf(value: Data): number {
    return encodedSize(value, this.#port)
  }

  /** Encodes everything that the command has published. */
  finish(): readonly PublishedBytes[] {
    let bytes = 0
    return this.#published.map(({ stream, topic, value }) => {
      const data = this.#legacy === undefined ? value : this.#legacy.copy(value, topic)
      const payload = pooled((out) => encodeData(data, out, this.#port, topic))
      bytes += payload.length
      if (bytes > MAX_VALUE_BYTES)
        throw formerly(
          stateError('TOO_LARGE', `a command can publish ${MAX_VALUE_BYTES} bytes, and ${topic} exceeds that`),
          LEGACY.published(MAX_VALUE_BYTES, topic),
        )
      return { stream, topic, payload }
    })
  }

  /**
   * Copies a value at the moment that the command passes it. Entries before log format 5 get no copy, because those
   * formats read the value only when the command ended.
   */
  #capture(value: Data, path: string): Data {
    return this.#legacy === undefined ? copyOf(value, path) : value
  }
}

function checkTopic(topic: unknown): void {
  if (typeof topic !== 'string')
    throw formerly(
      new StateError(`a topic must be a string, not ${describe(topic)}`),
      LEGACY.topicType(describe(topic)),
    )
  const problem = problemOfText(topic)
  if (problem !== undefined)
    throw formerly(
      new StateError(`${JSON.stringify(topic.slice(0, 100))} is not a valid topic: ${problem}`),
      LEGACY.topic(topic),
    )
  // A character takes at most four bytes.
  if (topic.length > MAX_TOPIC_BYTES / 4)
    throw new StateError(`a topic of ${topic.length} characters is above the limit of ${MAX_TOPIC_BYTES / 4}`)
}
