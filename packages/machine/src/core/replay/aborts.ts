// In log formats 5 and 6, every replica runs every command. Whether a command exceeds a limit is not deterministic, so
// the primary notes each abort and its reply in the log record, and the other replicas do not run that command.
import { Reader, Writer, type Index } from '@coppice/protocol'
import type { Abort } from '@coppice/replica'
import type { Watchdog } from '../ports.ts'
import type { Outcome, Task, TaskScope } from '../task.ts'

/**
 * Dummy arguments that fill a tenth of the primary's stack while it runs commands. A command that fits into the
 * primary's stack then also fits on the other replicas.
 */
const STACK_RESERVE: readonly number[] = Array.from({ length: 12_000 }, () => 0)
const OVERFLOW_RETRY_MS = 3_000
const NO_ABORTS = new Map<string, Uint8Array>()

export const withStackReserve = (run: () => void) => (): void => Reflect.apply(run, undefined, STACK_RESERVE)

export class NotedAborts {
  /**
   * The error replies of the commands that the primary aborted, for the log record that this replica is replaying.
   * Undefined on the primary.
   */
  #replayed: Map<string, Uint8Array> | undefined
  #aborts: Abort[] = []

  get isReplaying(): boolean {
    return this.#replayed !== undefined
  }

  /** Returns the reply with which the primary has aborted the task, if it has. */
  replyTo({ index, part }: Task): Uint8Array | undefined {
    return this.#replayed?.size ? this.#replayed.get(`${index}/${part}`) : undefined
  }

  note(task: Task, reply: Uint8Array): void {
    this.#aborts.push(encodeAbort(task, reply))
  }

  /**
   * Returns bytes that only the primary can choose for one part of an entry. The primary gets them from `choose` and
   * notes them in the log record, where the other replicas find them.
   */
  decide(index: Index, part: number, choose: () => Uint8Array | undefined): Uint8Array | undefined {
    if (this.#replayed !== undefined) return this.#replayed.size ? this.#replayed.get(`${index}/${part}`) : undefined
    const bytes = choose()
    if (bytes !== undefined) this.#aborts.push(encodeAbort({ index, part }, bytes))
    return bytes
  }

  replay(aborts: readonly Abort[] | undefined): void {
    this.#replayed =
      aborts === undefined ? undefined : aborts.length === 0 ? NO_ABORTS : new Map(aborts.map(decodeAbort))
  }

  takeAborts(): readonly Abort[] {
    return this.#aborts.length === 0 ? this.#aborts : this.#aborts.splice(0)
  }

  /**
   * Runs a task, and repeats it if it overflows the stack during replay. The primary records its own overflows as
   * aborts, so the command must have fitted into the primary's stack. The primary may have run optimized code, whose
   * stack frames are smaller, and repeated runs make V8 optimize the code here too.
   */
  attempt(task: Task, scope: TaskScope, watchdog: Watchdog | undefined): Outcome {
    let outcome = task.attempt(scope)
    if (outcome.mayHaveOverflowed !== true || scope.rules.records === 'nothing' || this.#replayed === undefined)
      return outcome
    if (watchdog === undefined || task.index === undefined) return outcome
    for (const end = watchdog.now() + OVERFLOW_RETRY_MS; watchdog.now() < end;) {
      outcome = task.attempt(scope)
      if (outcome.mayHaveOverflowed !== true) return outcome
    }
    return { ...outcome, isPoisoned: true }
  }
}

function encodeAbort({ index, part }: Pick<Task, 'index' | 'part'>, reply: Uint8Array): Abort {
  const out = new Writer(4 + reply.length)
  out.u32(part)
  out.raw(reply)
  return { index: index!, bytes: out.view() }
}

function decodeAbort({ index, bytes }: Abort): [string, Uint8Array] {
  const from = new Reader(bytes)
  return [`${index}/${from.u32()}`, new Uint8Array(from.rest())]
}
