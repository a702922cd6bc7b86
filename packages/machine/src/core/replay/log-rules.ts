// What each log format means for a machine. An entry must always replay as it first ran, so a released row never
// changes. A machine selects its row when its group switches, and no other file compares format numbers.

export interface LogRules {
  /** The log format that introduced these rules. */
  readonly format: number
  /**
   * What the primary adds to a record. With `nothing`, each replica applies the limits itself. With `aborts`, all
   * replicas run the commands that the primary has not aborted. With `outcomes`, only the primary runs commands.
   */
  readonly records: 'nothing' | 'aborts' | 'outcomes'
  /** Whether commands see the state as plain JavaScript would, instead of through the wrappers in `drafts/`. */
  readonly hasExactState: boolean
  /** Whether the guard also fixes the locale, and detects promises and forbidden calls whose errors were caught. */
  readonly hasStrictGuard: boolean
  /** Whether a failure has a code, the error's data properties and the name of its command. */
  readonly describesFailures: boolean
  /** Whether calls and timers can hold input that is parsed when they run. */
  readonly hasRawInput: boolean
  /** Whether built-in commands skip the invariant. */
  readonly exemptsBuiltIns: boolean
  /** When the input of a command gets the defaults of the server's schema. */
  readonly defaults: 'never' | 'fromVersion2' | 'always'
  /** The delays that make a timer run at once. Other delays must be positive. */
  readonly immediateDelays: 'none' | 'zero' | 'past'
  /** Whether the group follows the wall clock in UTC, and user code may read that clock and random numbers. */
  readonly hasWallClock: boolean
  /** Whether failed timers are retried, pending work can be cancelled or retried, and calls can have idempotency keys. */
  readonly managesWork: boolean
  /** Whether effects and expired idempotency keys are found through an index, instead of as in `unindexed-work.ts`. */
  readonly indexesWork: boolean
  /** Whether a patch can refer to values anywhere in the state, and to several runs of a long value. */
  readonly hasReferences: boolean
}

const FORMAT_2: LogRules = {
  format: 2,
  records: 'nothing',
  hasExactState: false,
  hasStrictGuard: false,
  describesFailures: false,
  hasRawInput: false,
  exemptsBuiltIns: false,
  defaults: 'never',
  immediateDelays: 'none',
  hasWallClock: false,
  managesWork: false,
  indexesWork: false,
  hasReferences: false,
}
const FORMAT_5: LogRules = {
  ...FORMAT_2,
  format: 5,
  records: 'aborts',
  hasExactState: true,
  hasStrictGuard: true,
  describesFailures: true,
  hasRawInput: true,
  exemptsBuiltIns: true,
  defaults: 'fromVersion2',
  immediateDelays: 'zero',
}
const FORMAT_6: LogRules = { ...FORMAT_5, format: 6, immediateDelays: 'past', hasWallClock: true, managesWork: true }
const FORMAT_7: LogRules = { ...FORMAT_6, format: 7, records: 'outcomes', defaults: 'always', indexesWork: true }
const FORMAT_8: LogRules = { ...FORMAT_7, format: 8, hasReferences: true }
const ALL = [FORMAT_2, FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8]

export const OLDEST_RULES = FORMAT_2
export const NEWEST_RULES = ALL.at(-1)!

/** Returns the rules that the arguments of `Supervision.enable` select. */
export const rulesOf = (isEnabled: boolean, logFormat = isEnabled ? FORMAT_6.format : 0): LogRules =>
  ALL.findLast(({ format }) => format <= logFormat) ?? OLDEST_RULES

/** Whether the entry that switches between these rules carries the primary's whole state. */
export const beginsOutcomes = (before: LogRules, after: LogRules): boolean =>
  before.records !== 'outcomes' && after.records === 'outcomes'
