// Drives one core. The driver passes one input at a time to the core, executes the core's effects before the next step,
// wakes the core when it is due, and stops at the first broken invariant. It asks the core what it needs next once per
// event loop turn, however many inputs the turn had. The driver knows nothing about the protocol, and reaches the
// outside only through ports, so that production and the simulator both run it.
import type { Millis } from '../cluster/ids.ts'
import type { Clock } from '../contracts/ports.ts'
import { latestOf } from '../leases/lease-deadline.ts'
import { Durations } from '../monitoring/durations.ts'
import type { Common, DrivenCore, EventLoop, NodeDriverOptions, OtherEffect } from './ports.ts'

const HEALTH_EVERY_MS = 100
/** An idle core is woken after this long without an input, so that a stall of the process is still noticed. */
const IDLE_HEALTH_MS = 400
/** An idle core that its inputs keep from being woken still has its health checked at about this interval. */
const IDLE_CHECK_MS = 1_000
/**
 * A health check that is more than this many ms late is assumed to have been delayed by a stall, not by ordinary work.
 */
const STALL_MS = 100
/** A wake-up that is due in fewer than this many ms gets its own timer instead of waiting for the shared timer. */
const PULSED_FROM_MS = 50
/** The number of ticks of the shared timer between two health reports to a core that uses that timer. */
const HEALTH_PULSES = 10
/** Even under load, a core that is capturing its state may capture one piece at least this often, in ms. */
const MAX_CAPTURE_INTERVAL_MS = 10

const TICK = { kind: 'tick' } as const
const FLUSH = { kind: 'flush' } as const
const APPLY = { kind: 'apply' } as const
const CAPTURE = { kind: 'capture' } as const

/** Ends the step of a core that has asked to stop. */
class HaltRequest extends Error {}

/**
 * Drives one core in this process. It passes inputs one at a time, executes effects in order, and stops after a broken
 * invariant.
 */
export class NodeDriver<I, E> {
  /** The delays of the event loop, sampled every 100 ms. */
  readonly loopDelays = new Durations()
  readonly #options: NodeDriverOptions<I, E>
  readonly #clock: Clock
  readonly #loop: EventLoop
  #core: DrivenCore<I, E> | undefined
  /** Inputs that arrived while effects were executed, or while the core was suspended. */
  #queue: I[] = []
  #stepping = false
  #stopped = false
  #suspended = false
  #cancelWake: (() => void) | undefined
  #wakeSetFor: Millis = Infinity
  /** The core's wake-up time, if the shared timer rather than a dedicated timer will wake the core. */
  #pulseFor: Millis = Infinity
  #pulses = 0
  /** The shared timer skips this core, because it is quiescent. */
  #resting = false
  #idle = false
  #cancelHealth: (() => void) | undefined
  #healthAt: Millis
  #checkedAt: Millis = -Infinity
  /** The clock uncertainty that was last reported to the core; 0 for a new core. */
  #reportedDoubt: Millis = 0
  #turnEndSet = false
  #applySet = false
  #inputsThisTurn = 0
  #capturedAt: Millis = -Infinity
  /** Incremented whenever the core is replaced. A write completion from an earlier generation is ignored. */
  #generation = 0

  constructor(options: NodeDriverOptions<I, E>) {
    this.#options = options
    this.#clock = options.clock
    this.#loop = options.loop
    this.#core = options.core
    this.#healthAt = this.#clock.now() + HEALTH_EVERY_MS
    this.#loop.setIdle(this, false)
    if (options.pulsed === true) this.#loop.joinPulse(this)
    else if (options.health !== undefined) this.#armHealth()
    this.#settle()
  }

  /** Called when the shared timer fires. */
  onPulse(): void {
    if (this.#suspended) return
    this.#pulses++
    if (this.#pulses % HEALTH_PULSES === 0 || this.#hasNews()) this.#checkHealth()
    else this.#healthAt = this.#clock.now() + HEALTH_EVERY_MS
    const core = this.#core
    if (core !== undefined && this.#clock.now() >= core.wakeAt) this.input(TICK as I)
  }

  /** Runs a health check now, for a caller that needs fresher data than the shared timer provides. */
  lookNow(): void {
    if ((this.#options.pulsed === true || this.#idle) && !this.#suspended && !this.#stepping) this.#checkHealth()
  }

  /** Passes one input to the core. The input is queued if another one is being processed. */
  input(input: I): void {
    if (this.#stopped || this.#core === undefined) return
    this.#inputsThisTurn++
    if (this.#resting) this.#healthAt = Math.min(this.#healthAt, this.#clock.now() + HEALTH_EVERY_MS)
    if (this.#stepping || this.#suspended) {
      this.#queue.push(input)
      return
    }
    // The core must learn of a stall or a clock jump before it processes any input that waited in the meantime.
    if (this.#options.health !== undefined && this.#hasNews()) this.#checkHealth()
    else if (this.#idle && this.#clock.now() >= this.#checkedAt + IDLE_CHECK_MS) this.#checkHealth()
    this.#run(input)
  }

  /**
   * Replaces the core. While the core is undefined, for example during loading, inputs are dropped like lost messages.
   */
  replaceCore(core: DrivenCore<I, E> | undefined): void {
    this.#core = core
    this.#reportedDoubt = 0
    this.#generation++
    this.#queue = []
    this.#settle()
  }

  stop(): void {
    this.#stopped = true
    this.#queue = []
    this.#cancelWake?.()
    this.#cancelHealth?.()
    this.#loop.leavePulse(this)
    this.#loop.setIdle(this, undefined)
  }

  /**
   * Suspends the core until `resume`, like SIGSTOP: timers are skipped and inputs are queued. The queue is unbounded,
   * so the caller must limit the inputs in the meantime.
   */
  suspend(): void {
    this.#suspended = true
  }

  resume(): void {
    if (!this.#suspended) return
    this.#suspended = false
    if (this.#stopped) return
    if (this.#options.health !== undefined) {
      if (this.#hasNews()) this.#checkHealth()
      this.#cancelHealth?.()
      if (this.#options.pulsed !== true && !this.#idle) this.#armHealth()
    }
    const held = this.#queue
    this.#queue = []
    for (let i = 0; i < held.length; i++) this.input(held[i]!)
    this.#settle()
  }

  #run(input: I): void {
    this.#stepAll(input)
    if (!this.#turnEndSet) this.#awaitTurnEnd()
  }

  #awaitTurnEnd(): void {
    this.#turnEndSet = true
    this.#clock.endOfTurn(this.#onTurnEnd)
  }

  /** Processes the input, and all inputs that its effects cause. */
  #stepAll(input: I): void {
    this.#stepping = true
    try {
      this.#step(input)
      while (this.#queue.length > 0) this.#stepQueued()
    } catch (error) {
      this.#halt(error)
    } finally {
      this.#stepping = false
    }
  }

  #stepQueued(): void {
    const queue = this.#queue
    const generation = this.#generation
    this.#queue = []
    // Inputs for a replaced core are dropped.
    for (let i = 0; i < queue.length && generation === this.#generation; i++) this.#step(queue[i]!)
  }

  #step(input: I): void {
    const core = this.#core
    if (core === undefined || this.#stopped) return
    const { observer } = this.#options
    observer?.beforeStep(input)
    const effects = core.step(this.#clock.now(), input)
    observer?.beforeEffects(effects)
    for (let i = 0; i < effects.length && !this.#stopped; i++) this.#execute(effects[i]!)
    if (!this.#stopped) observer?.afterEffects(input)
  }

  #execute(effect: E): void {
    const common = effect as Common<E>
    switch (common.kind) {
      case 'send':
        return this.#options.wire.send(common.to, common.message)
      case 'reply':
        return this.#options.wire.reply(common.connection, common.message)
      case 'write': {
        const { token } = common
        const generation = this.#generation
        return this.#options.write(token, common.writes, () => {
          if (generation === this.#generation) this.input({ kind: 'written', token } as I)
        })
      }
      case 'address':
        return this.#options.wire.setAddress(common.id, common.address, common.dial === true)
      case 'event':
        return this.#options.onEvent(common.name, common.fields)
      case 'halt':
        throw new HaltRequest(common.reason)
      default:
        return this.#options.other(effect as OtherEffect<E>)
    }
  }

  #halt(error: unknown): void {
    if (this.#stopped) return
    this.stop()
    if (error instanceof HaltRequest) this.#options.onHalt(error.message)
    else this.#options.onHalt(error instanceof Error ? (error.stack ?? error.message) : String(error), error)
  }

  /** Schedules what the core needs next. `mayWantTurn` is false if it is known to want no flush and no capture. */
  #settle(mayWantTurn = true): void {
    const core = this.#core
    if (core === undefined || this.#stopped || this.#suspended) return
    if (this.#options.pulsed === true && (core.resting === true) !== this.#resting) this.#restOrNot()
    if ((core.idle === true) !== this.#idle && this.#options.pulsed !== true) this.#toggleIdle()
    const { wakeAt } = core
    // No health checks run while the core is quiescent, so only a missed wake-up shows a stall.
    if (this.#resting) this.#healthAt = Math.max(this.#clock.now(), wakeAt)
    if (this.#idle) this.#armIdleWake(wakeAt)
    else if (wakeAt < this.#wakeSetFor) this.#armWake(wakeAt)
    if (mayWantTurn && !this.#turnEndSet && (core.wantsFlush === true || core.wantsCapture === true))
      this.#awaitTurnEnd()
    if (!this.#applySet && core.wantsApply === true) {
      this.#applySet = true
      this.#loop.afterSending(this.#onSent)
    }
  }

  readonly #onSent = (): void => {
    this.#applySet = false
    const core = this.#core
    if (core === undefined || this.#stopped || this.#suspended) return
    // Postpone `apply` if the core wants a flush. A disk write that completed in this turn may have released messages,
    // and those must be sent first.
    if (core.wantsFlush !== true && core.wantsApply === true) this.#stepAll(APPLY as I)
    if (!this.#turnEndSet) this.#settle()
  }

  readonly #onTurnEnd = (): void => {
    this.#turnEndSet = false
    const core = this.#core
    if (core === undefined || this.#stopped || this.#suspended) return
    const quiet = this.#inputsThisTurn === 0
    this.#inputsThisTurn = 0
    const flushes = core.wantsFlush === true
    if (flushes) this.#stepAll(FLUSH as I)
    const captures = this.#core?.wantsCapture === true && !this.#stopped
    if (captures) {
      const now = this.#clock.now()
      if (quiet || now - this.#capturedAt >= MAX_CAPTURE_INTERVAL_MS) {
        this.#capturedAt = now
        this.#stepAll(CAPTURE as I)
      }
    }
    this.#settle(flushes || captures)
  }

  // Sets the core's single wake-up timer. If the core moves its wake-up to a later time, the timer is left unchanged
  // and is set again when it fires.
  #armWake(at: Millis): void {
    if (
      this.#options.pulsed === true &&
      !this.#resting &&
      (at === this.#pulseFor || at - this.#clock.now() >= PULSED_FROM_MS)
    ) {
      this.#pulseFor = at
      return
    }
    this.#cancelWake?.()
    this.#wakeSetFor = at
    this.#cancelWake = this.#clock.after(at - this.#clock.now(), this.#onWake)
  }

  readonly #onWake = (): void => {
    this.#wakeSetFor = Infinity
    this.#cancelWake = undefined
    const core = this.#core
    if (core === undefined || this.#stopped || this.#suspended) return
    if (this.#idle) this.#checkHealth()
    // Timers may fire a fraction of a millisecond early.
    if (this.#clock.now() >= core.wakeAt) this.input(TICK as I)
    else this.#settle()
  }

  #restOrNot(): void {
    this.#resting = !this.#resting
    this.#loop.setIdle(this, this.#resting)
    if (this.#resting) this.#loop.leavePulse(this)
    else this.#loop.joinPulse(this)
  }

  #toggleIdle(): void {
    this.#idle = !this.#idle
    this.#loop.setIdle(this, this.#idle)
    this.#cancelHealth?.()
    if (this.#idle || this.#options.health === undefined) return
    this.#healthAt = this.#clock.now() + HEALTH_EVERY_MS
    this.#armHealth()
  }

  /**
   * Sets the timer of an idle core. This one timer triggers both the core's ticks and its health checks, and is
   * rescheduled after every turn.
   */
  #armIdleWake(wakeAt: Millis): void {
    const now = this.#clock.now()
    this.#healthAt = Math.max(now, Math.min(wakeAt, now + IDLE_HEALTH_MS))
    if (this.#healthAt !== this.#wakeSetFor) this.#armWake(this.#healthAt)
    this.#loop.onIdleTurn()
  }

  #armHealth(): void {
    this.#cancelHealth = this.#clock.after(this.#healthAt - this.#clock.now(), this.#onHealth)
  }

  readonly #onHealth = (): void => {
    if (this.#stopped || this.#suspended) return
    if (this.#clock.now() >= this.#healthAt) this.#checkHealth()
    this.#cancelHealth?.()
    if (!this.#stopped && !this.#idle) this.#armHealth()
  }

  /**
   * Whether a clock has jumped or the process has stalled since the last health check. This is checked for every input,
   * because any input may be the first one after the host was suspended.
   */
  #hasNews(): boolean {
    const latest = latestOf(this.#clock)
    const doubt = this.#clock.doubtMs ?? 0
    return doubt !== this.#reportedDoubt || latest - doubt > this.#healthAt + STALL_MS
  }

  #checkHealth(): void {
    latestOf(this.#clock)
    this.#reportedDoubt = this.#clock.doubtMs ?? 0
    const now = this.#clock.now()
    const late = now - this.#healthAt
    this.loopDelays.add(Math.max(0, late))
    this.#checkedAt = now
    this.#healthAt = now + HEALTH_EVERY_MS
    // Set the wake-up timer again, because timers do not count the time during which the host was suspended.
    if (late > STALL_MS) this.#wakeSetFor = Infinity
    const input = this.#options.health?.(late > STALL_MS ? late : 0, Math.max(0, late))
    if (input !== undefined && this.#core !== undefined) this.#run(input)
  }
}
