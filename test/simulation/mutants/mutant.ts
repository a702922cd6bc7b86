// A mutant disables one rule of the protocol by a textual patch of the sources. Each mutant names a hand-written
// scenario in which the missing rule causes a violation. If that scenario fails with the patch, the simulator is proven
// to check the rule. Production code contains no switches for mutants.

/** The names by which a mutant asks for a run of store-run.ts instead of a scenario. */
export const STORE_RUNS = ['log-alone', 'journal-alone', 'values-alone', 'store-alone'] as const
export type StoreRunName = (typeof STORE_RUNS)[number]

/** A patch that disables one rule of the protocol. */
export interface Mutant {
  readonly name: string
  /** The disabled rule, as PROTOCOL numbers it. */
  readonly rule: string
  readonly edits: readonly Edit[]
  /** The name of a directed scenario or sequence (majority/named.ts) that the real code passes. */
  readonly scenario: string
  /**
   * The scenario runs with seeds from 1 to this number, which differ in their delays. The mutant counts as caught if
   * any seed fails.
   */
  readonly seeds: number
}

/** One replacement in a source file. */
export interface Edit {
  /** The path of the file, relative to packages/. */
  readonly file: string
  /**
   * The text to replace. It must occur exactly once in the file; otherwise the mutant is out of date and the run fails.
   */
  readonly find: string
  /** The sources have no semicolons, so a statement that begins with a bracket needs one before it. */
  readonly replace: string
}

/** A mutant with one edit, whose scenario runs with two seeds. */
export function mutant(
  name: string,
  rule: string,
  scenario: string,
  file: string,
  find: string,
  replace: string,
): Mutant {
  return { name, rule, edits: [{ file, find, replace }], scenario, seeds: 2 }
}
