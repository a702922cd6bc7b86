// Decides which parts of a replica's core run after a step and at a tick. Only active parts are called, so a feature
// that is not in use costs nothing.
import { assert, type ConnectionId, type Millis } from '@coppice/protocol'

/** A part of the core that waits for a deadline, or for a change that another part makes. */
export interface Task {
  /**
   * Whether the part waits for anything. A part calls `Scheduler.activate` when this becomes true, unless a transition
   * of the replica's role or metadata (EpochState) is the cause.
   */
  readonly isActive: boolean
  /** The time at which the part needs a tick. */
  readonly wakeAt?: Millis
  /** Called at every tick of the core, which may come before `wakeAt`. */
  tick?(): void
  /** Called when a step has advanced the commit index, before `settle`. */
  onCommitted?(): void
  /** Called at the end of every step. */
  settle?(): void
}

/** A part of the core that keeps something for each client connection. */
interface ClientState {
  clientGone(connection: ConnectionId): void
}

/** Each set of tasks is a bit mask. */
const MAX_TASKS = 32

export class Scheduler {
  #tasks: readonly Task[] = []
  #clientStates: readonly ClientState[] = []
  #active = 0
  #timed = 0
  #committing = 0
  #settling = 0

  /** Registers all parts of the core. Their hooks are called in this order. */
  register(parts: readonly object[]): void {
    const tasks = parts.filter((part): part is Task => 'isActive' in part)
    this.#clientStates = parts.filter((part): part is ClientState => 'clientGone' in part)
    assert(tasks.length <= MAX_TASKS, 'each task has a bit')
    this.#tasks = tasks
    for (const [i, task] of tasks.entries()) {
      if ('wakeAt' in task) this.#timed |= 1 << i
      if (task.onCommitted !== undefined) this.#committing |= 1 << i
      if (task.settle !== undefined) this.#settling |= 1 << i
    }
    this.review()
  }

  activate(task: Task): void {
    const i = this.#tasks.indexOf(task)
    assert(i >= 0, 'only registered tasks are activated')
    this.#active |= 1 << i
  }

  /** Asks every task whether it is active, after a change that any of them may depend on. */
  review(): void {
    for (const [i, task] of this.#tasks.entries()) if (task.isActive) this.#active |= 1 << i
  }

  /** The names of tasks that wait for something but would not be called. Tests check that there are none. */
  get forgotten(): string[] {
    const isForgotten = (task: Task, i: number): boolean => (this.#active & (1 << i)) === 0 && task.isActive
    return this.#tasks.filter(isForgotten).map((task) => task.constructor.name)
  }

  get wakeAt(): Millis {
    let at = Infinity
    for (let rest = this.#active & this.#timed, i = 0; rest !== 0; rest >>>= 1, i++)
      if ((rest & 1) !== 0) at = Math.min(at, this.#tasks[i]!.wakeAt!)
    return at
  }

  tick(): void {
    for (let i = 0; i < MAX_TASKS && this.#active >> i !== 0; i++) {
      if ((this.#active & (1 << i)) === 0) continue
      const task = this.#tasks[i]!
      if (task.isActive) task.tick?.()
      else this.#active &= ~(1 << i)
    }
  }

  clientGone(connection: ConnectionId): void {
    for (const part of this.#clientStates) part.clientGone(connection)
  }

  onCommitted(): void {
    for (let i = 0; i < MAX_TASKS && (this.#active & this.#committing) >> i !== 0; i++)
      if ((this.#active & this.#committing & (1 << i)) !== 0) this.#tasks[i]!.onCommitted!()
  }

  settle(): void {
    for (let i = 0; i < MAX_TASKS && (this.#active & this.#settling) >> i !== 0; i++) {
      if ((this.#active & this.#settling & (1 << i)) === 0) continue
      const task = this.#tasks[i]!
      task.settle!()
      if (!task.isActive) this.#active &= ~(1 << i)
    }
  }
}
