// The previous release, from which a cluster can be upgraded server by server, and to which it can be downgraded.

/** The version number of this release. */
export const THIS_RELEASE = '0.12.0'

/** The previous release, with the newest key-value store (vkv/N) and log format (log/N) that it reads. */
export const PREVIOUS = { release: '0.11.0', vkv: 13, log: 8 } as const

/** The version number of this release of Coppice, or of the previous one. */
export type Release = typeof THIS_RELEASE | typeof PREVIOUS.release

/** Whether the previous release can open a group of the version `name`, such as "vkv/6 log/4". */
export function previousReads(name: string): boolean {
  const log = Number(/ log\/(\d+)$/.exec(name)?.[1] ?? 0)
  return vkvOf(name) <= PREVIOUS.vkv && log <= PREVIOUS.log
}

/**
 * Returns the hold that keeps groups of these versions as they are, if they have the previous release's newest format. No
 * hold is stored, so only the formats show that a cluster has one.
 */
export function holdToKeep(names: readonly string[]): Release | undefined {
  return names.every(previousReads) && names.some((name) => vkvOf(name) === PREVIOUS.vkv) ? PREVIOUS.release : undefined
}

function vkvOf(name: string): number {
  return Number(/^vkv\/(\d+)/.exec(name)?.[1] ?? 0)
}

/** Returns why the servers cannot be held at this release. A hold at their own release withholds nothing. */
export function holdProblem(release: string): string | undefined {
  if (release === PREVIOUS.release || release === THIS_RELEASE) return undefined
  return (
    `must be ${PREVIOUS.release}, the only release to which ${THIS_RELEASE} can be downgraded. ` +
    'To end a hold at an earlier release, remove the setting'
  )
}
