// The upgrade of log formats before 7, which every replica runs with all the versions that it has stored.
import type { AnyDefinition } from '../definition.ts'

/**
 * Upgrades one version at a time. The state stays at the last version that it reaches. A later version can repair a
 * failed step by defining that step again.
 */
export function upgradeStepwise(
  stored: readonly AnyDefinition[],
  current: number,
  target: number,
  upgradeTo: (definition: AnyDefinition) => boolean,
): void {
  const [next, ...later] = stored.filter(({ version }) => version > current && version <= target)
  if (next === undefined) return
  const repairs = later.filter(({ upgrade = {} }) => Object.hasOwn(upgrade, current + 1))
  const reached = [next, ...repairs].find(upgradeTo)
  if (reached !== undefined) upgradeStepwise(stored, reached.version, target, upgradeTo)
}
