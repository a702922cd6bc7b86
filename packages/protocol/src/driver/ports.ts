// The ports from a driver to its core and to its surroundings. Production and the simulator each supply them.
import type { Millis, NodeId } from '../cluster/ids.ts'
import type { CommonEffect, ConnectionId, Core } from '../contracts/core.ts'
import type { Clock } from '../contracts/ports.ts'
import type { EventName } from '../monitoring/events.ts'

/** A core as the driver sees it. The fields that only some cores have are optional. */
export interface DrivenCore<I, E> extends Core<I, E> {
  /** True if the core has an unfinished batch, and needs a `flush` input at the end of this event loop turn. */
  readonly wantsFlush?: boolean
  /**
   * True if the core has background work, and needs an `apply` input after the messages of this event loop turn have
   * been sent.
   */
  readonly wantsApply?: boolean
  /**
   * True if the core is capturing its state piece by piece, as for a snapshot, and needs a `capture` input when there
   * is time.
   */
  readonly wantsCapture?: boolean
  /**
   * True if the core is quiescent: it needs no input and no health check before `wakeAt`. A core that uses the shared
   * timer is then skipped by that timer.
   */
  readonly resting?: boolean
  /** The core has no work and relies on no lease. The driver then checks the process only when it wakes the core. */
  readonly idle?: boolean
}

// The payload types of a core's effects, by kind.
type MessageOf<E> = Extract<E, { readonly kind: 'send' }> extends { readonly message: infer M } ? M : never
type AnswerOf<E> = Extract<E, { readonly kind: 'reply' }> extends { readonly message: infer C } ? C : never
type WriteOf<E> = Extract<E, { readonly kind: 'write' }> extends { readonly writes: readonly (infer W)[] } ? W : never
export type Common<E> = CommonEffect<MessageOf<E>, AnswerOf<E>, WriteOf<E>>
/**
 * The effects in `E` that are specific to one kind of core. The driver passes them to its `other` option instead of
 * executing them.
 */
export type OtherEffect<E> = Exclude<E, { readonly kind: Common<E>['kind'] }>

/** The part of ServerWire the driver uses. */
export interface DriverWire<E> {
  setAddress(id: NodeId, address: string, dial: boolean): void
  send(to: NodeId, message: MessageOf<E>): void
  reply(connection: ConnectionId, message: AnswerOf<E>): void
}

/** The interval of the timer that the cores of a process's additional groups share. */
export const PULSE_MS = 100

/** A user of the shared timer. */
export interface Pulsed {
  onPulse(): void
}

/** The parts of a process's event loop that a `Clock` lacks. */
export interface EventLoop {
  /** Calls `run` after the messages of this turn have been sent. */
  afterSending(run: () => void): void
  joinPulse(member: Pulsed): void
  leavePulse(member: Pulsed): void
  /** Records whether the core of a driver is idle; undefined means that it has stopped. */
  setIdle(driver: object, idle: boolean | undefined): void
  /** Called at the end of each turn of an idle core, so that the process can do its periodic work while it is awake. */
  onIdleTurn(): void
}

/** Sees every step of a core. The simulator's oracle and transcript use it. */
export interface StepObserver<I, E> {
  beforeStep(input: I): void
  beforeEffects(effects: readonly E[]): void
  afterEffects(input: I): void
}

/** The clock, the network and the callbacks of a driver. */
export interface DriverPorts<I, E> {
  readonly clock: Clock
  readonly loop: EventLoop
  readonly wire: DriverWire<E>
  /** Called once if the core asked to stop, or if a step threw `error`. The core gets no input afterwards. */
  onHalt(reason: string, error?: unknown): void
  onEvent(name: EventName, fields: Readonly<Record<string, unknown>>): void
  /**
   * Returns the input that reports the process's health to the core, or undefined. The driver calls this function every
   * 100 ms. After a stall or a clock jump, the driver also calls it before delivering any other input. `sleptMs` is the
   * event loop's delay if it amounts to a stall, and otherwise 0. `lateMs` is the delay, however short.
   */
  readonly health?: (sleptMs: Millis, lateMs: Millis) => I | undefined
  /**
   * True if the core shares one timer with many other cores in this process. A wake-up may then be up to 100 ms late,
   * unless it was requested at short notice. Health is then reported only once a second, or after a stall or a clock
   * jump.
   */
  readonly pulsed?: boolean | undefined
  readonly observer?: StepObserver<I, E>
}

/** A protocol core, and the ports that execute its effects. */
export interface NodeDriverOptions<I, E> extends DriverPorts<I, E> {
  readonly core: DrivenCore<I, E>
  /**
   * Makes `writes` durable, in the order of the calls (R2). The implementation then either calls `durable` or passes
   * the `written` input to the core itself. `durable` does nothing if the core has been replaced in the meantime.
   */
  write(token: number, writes: readonly WriteOf<E>[], durable: () => void): void
  /** Effects that are not common to all cores. */
  other(effect: OtherEffect<E>): void
}
