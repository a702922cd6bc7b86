// The data formats that each earlier release can read. This one table decides how far `coppice status` says that a
// cluster can be downgraded, and which switches `--hold-version` forbids. A format that is newer than every row needs
// the current release, so a new format needs no entry here; a release adds its row when the next one begins.

/** Earlier releases, oldest first, with the newest wire version, key-value store (vkv/N) and log format (log/N) of each. */
const RELEASES = [
  { release: '0.1.0', wire: 3, vkv: 3, log: 2 },
  { release: '0.2.0', wire: 7, vkv: 6, log: 4 },
  { release: '0.3.0', wire: 8, vkv: 7, log: 5 },
  { release: '0.4.0', wire: 9, vkv: 8, log: 6 },
  { release: '0.5.0', wire: 10, vkv: 8, log: 7 },
  { release: '0.6.0', wire: 11, vkv: 9, log: 8 },
  { release: '0.7.0', wire: 12, vkv: 10, log: 8 },
  { release: '0.8.0', wire: 13, vkv: 11, log: 8 },
  { release: '0.9.0', wire: 14, vkv: 11, log: 8 },
] as const

/** The version number of this release of Coppice, or of an earlier one. */
export type Release = '0.1.0' | '0.2.0' | '0.3.0' | '0.4.0' | '0.5.0' | '0.6.0' | '0.7.0' | '0.8.0' | '0.9.0' | '0.10.0'

/** @internal The version number of this release. */
export const THIS_RELEASE = '0.10.0' satisfies Release

/**
 * The earlier releases, oldest first.
 * @internal
 */
export const EARLIER_RELEASES: readonly Release[] = RELEASES.map(({ release }) => release)

/**
 * Returns the earlier releases that can open a group of the version `name`, such as "vkv/6 log/4", oldest first.
 * @internal
 */
export function releasesReading(name: string): Release[] {
  // A replica names the format of its store only if it has value files.
  if (name === 'store/4') return EARLIER_RELEASES.filter(readsValueFiles)
  const vkv = Number(/^vkv\/(\d+)/.exec(name)?.[1] ?? 0)
  const log = Number(/ log\/(\d+)$/.exec(name)?.[1] ?? 0)
  return RELEASES.filter((each) => vkv <= each.vkv && log <= each.log).map(({ release }) => release)
}

/**
 * Whether a peer of this wire version runs a release that cannot read the version `name`.
 * @internal
 */
export function isTooOldFor(name: string, wireVersion: number): boolean {
  const peer = RELEASES.find(({ wire }) => wire === wireVersion)
  return peer !== undefined && !releasesReading(name).includes(peer.release)
}

/**
 * Whether a release can open a register that holds the bounds of `coppice timeouts`.
 * @internal
 */
export function readsTimeoutBounds(release: Release): boolean {
  return isAtLeast(release, '0.4.0')
}

/**
 * Whether a release can open a replica's store that has value files.
 * @internal
 */
export function readsValueFiles(release: Release): boolean {
  return isAtLeast(release, '0.7.0')
}

function isAtLeast(release: Release, first: Release): boolean {
  return release === THIS_RELEASE || EARLIER_RELEASES.indexOf(release) >= EARLIER_RELEASES.indexOf(first)
}

/**
 * Completes `need`, which names a data format, to the refusal of a server that is held at `hold`.
 * @internal
 */
export function holdRefusal(need: string, hold: Release): string {
  return (
    `${need}, which ${hold} cannot read, and the cluster is held at that release. ` +
    'To give up the downgrade, restart the servers without --hold-version (COPPICE_HOLD_VERSION)'
  )
}
