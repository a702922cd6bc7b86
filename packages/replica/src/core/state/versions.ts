// By which rules entries are applied: the version of the state machine and of what records hold. A
// group changes both by one entry of its log, so that every replica, every replay and every
// snapshot goes by the rules that were in force at each index. A program that has several versions
// names each of their pairs; what a group goes by is one such name, and stands wherever machines
// are compared (D1).
import { assert, InvariantError, type Index } from '@coppice/protocol'
import type { StateMachine } from './state-machine.js'

/**
 * What records could hold from the first release on. A later format may add kinds of runs to
 * record.ts.
 */
export const FIRST_LOG_FORMAT = 2
/** From this one on records hold tokens, and whose each clerk is (PROTOCOL 10). */
export const TOKENS_LOG_FORMAT = 3
/** From this one on a machine is told by whose token each operation is asked. */
export const ASKERS_LOG_FORMAT = 4
/** The newest one that this program writes, once all members of its group read it. */
const NEWEST_LOG_FORMAT = ASKERS_LOG_FORMAT
/** Records can hold aborts (supervision.ts). Only groups whose machine has `supervision` use this format. */
export const ABORTS_LOG_FORMAT = 5

/** Names are sent in fields of so many characters. */
const MAX_NAME_CHARS = 64

interface Version {
  readonly name: string
  readonly machine: string
  readonly logFormat: number
}

/** The program is older than its group. */
export class UnknownVersionError extends InvariantError {
  constructor(name: string, has: readonly string[]) {
    super(`the group runs version ${name}, and this program has only ${has.join(', ')}`)
  }
}

export class Versions {
  readonly #machine: StateMachine
  readonly #all: readonly Version[]
  #current: Version
  #needed = FIRST_LOG_FORMAT
  #switchIndex: Index = 0
  #needsMachine: boolean
  /** What the group may change to, oldest first. */
  #newer: readonly Version[]

  /** `machine`: one that goes by the version that its `digest` names. */
  constructor(machine: StateMachine, newestLogFormat = machine.supervision ? ABORTS_LOG_FORMAT : NEWEST_LOG_FORMAT) {
    const { digest, versions = [digest] } = machine
    this.#machine = machine
    this.#all = versions.flatMap((each) => pairsOf(each, newestLogFormat))
    const current = this.#all.find((each) => each.machine === digest)
    assert(current !== undefined, `the state machine reports the digest ${digest}, which is not one of its versions`)
    this.#current = current
    this.#needsMachine = machine.needsNewer === undefined || machine.switchesEagerly === true
    if (machine.supervision !== undefined && newestLogFormat >= ABORTS_LOG_FORMAT) this.#needed = ABORTS_LOG_FORMAT
    machine.supervision?.enable(false)
    this.#newer = this.#findNewer()
  }

  /** What the group goes by, after the last entry applied. */
  get current(): string {
    return this.#current.name
  }

  /** The version of the machine in that. */
  get machine(): string {
    return this.#current.machine
  }

  /** What an operator must know of the machine. */
  get problem(): string | undefined {
    return this.#machine.problem
  }

  get poisonedEntry(): StateMachine['poisonedEntry'] {
    return this.#machine.poisonedEntry
  }

  /**
   * The index of the last switch in the log, or 0. It is kept only for a supervised machine, because a new server has
   * only the newest version of such a machine and cannot replay the entries before the switch.
   */
  get switchIndex(): Index {
    return this.#switchIndex
  }

  noteSwitch(index: Index): void {
    if (this.#machine.supervision !== undefined) this.#switchIndex = index
  }

  /** Returns true if a switch to `name` would be a step forward. Otherwise this replica has missed an older version. */
  canSwitchTo(name: string): boolean {
    return this.#all.findIndex((each) => each.name === name) > this.#all.indexOf(this.#current)
  }

  /** What records may hold now: those that wait for a newer format go on without it until then. */
  get logFormat(): number {
    return this.#current.logFormat
  }

  /** All that this program has, oldest first. */
  get names(): readonly string[] {
    return this.#all.map((each) => each.name)
  }

  /** Something cannot be written before records have this format. */
  need(logFormat: number): void {
    if (logFormat <= this.#needed) return
    this.#needed = logFormat
    this.#newer = this.#findNewer()
  }

  /** An operation waits for a newer version of the machine. */
  needMachine(): void {
    this.#needsMachine = true
    this.#newer = this.#findNewer()
  }

  /** The newest that this program would have the group change to. */
  get next(): string | undefined {
    return this.#newer.at(-1)?.name
  }

  /**
   * Whether another program than those of the first release is needed, or one with this version of
   * the machine.
   */
  get hasSwitched(): boolean {
    return this.#current !== this.#all[0]
  }

  has(name: string): boolean {
    return this.#all.some((each) => each.name === name)
  }

  /** The same, if all of these programs have it. */
  newestOf(programs: Iterable<readonly string[]>): string | undefined {
    const all = [...programs]
    return this.#newer.findLast(({ name }) => all.every((names) => names.includes(name)))?.name
  }

  /** From the entry behind `index` on, or for the snapshot that is loaded next. */
  use(name: string, index?: Index): void {
    const next = this.#all.find((each) => each.name === name)
    if (next === undefined) throw new UnknownVersionError(name, this.names)
    if (index !== undefined) this.noteSwitch(index)
    this.#machine.supervision?.enable(next.logFormat >= ABORTS_LOG_FORMAT, index)
    if (next.machine !== this.#machine.digest) this.#machine.use?.(next.machine, index)
    assert(this.#machine.digest === next.machine, `the machine did not change to ${next.machine}`)
    this.#current = next
    this.#newer = this.#findNewer()
  }

  /**
   * What something needs, for there is no way back to older programs. A machine that does not say
   * what needs a newer version gets it at once.
   */
  #findNewer(): readonly Version[] {
    const { logFormat, machine } = this.#current
    const most = Math.max(logFormat, this.#needed)
    const behind = this.#all.slice(this.#all.indexOf(this.#current) + 1)
    return behind.filter(
      (each) =>
        each.logFormat >= logFormat && each.logFormat <= most && (this.#needsMachine || each.machine === machine),
    )
  }
}

function pairsOf(machine: string, newestLogFormat: number): Version[] {
  const pairs = [{ name: machine, machine, logFormat: FIRST_LOG_FORMAT }]
  for (let logFormat = FIRST_LOG_FORMAT + 1; logFormat <= newestLogFormat; logFormat++) {
    const name = `${machine} log/${logFormat}`
    // A supervised machine needs its format however long its name is. The end of the name has the version.
    pairs.push({ name: logFormat === ABORTS_LOG_FORMAT ? name.slice(-MAX_NAME_CHARS) : name, machine, logFormat })
  }
  return pairs.filter(({ name }) => name === machine || name.length <= MAX_NAME_CHARS)
}
