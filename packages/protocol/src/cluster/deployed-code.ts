// The identity of the user's code on a replica. Code may change within a version, so the version does not identify it.

/** The module of a user-defined state machine that is deployed on a replica. */
export interface DeployedCode {
  /** The newest version in the module, such as `seats/2`. */
  readonly version: string
  /** What `digest` covers: the user's source files, or the functions of a definition that a program hosts itself. */
  readonly of: 'files' | 'functions'
  readonly digest: string
  /** A digest of the earlier modules from which the pending upgrade would take steps. Absent if there are none. */
  readonly storedSteps?: string | undefined
}

/** Returns what is known to differ between replicas, if anything. Digests of different kinds cannot be compared. */
export function codeDifference(reported: readonly (DeployedCode | undefined)[]): 'module' | 'storedSteps' | undefined {
  const all = reported.filter((code) => code !== undefined)
  const anyPair = (differs: (a: DeployedCode, b: DeployedCode) => boolean): boolean =>
    all.some((a) => all.some((b) => differs(a, b)))
  if (anyPair((a, b) => a.version !== b.version || (a.of === b.of && a.digest !== b.digest))) return 'module'
  return anyPair((a, b) => a.storedSteps !== b.storedSteps) ? 'storedSteps' : undefined
}
