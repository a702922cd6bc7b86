// Chooses the config server that gives up its vote when a cluster shrinks.
import { sharesHost, type ConfigServerEntry, type ConfigState, type NodeId } from '@coppice/protocol'

/**
 * Prefers a server that is `down`, then one in the zone with the most voters, then the one with the highest address. The
 * hosts that keep their votes are thus those that a StatefulSet keeps when it is scaled down.
 */
export function surplusVoter({ configServers, servers }: ConfigState, down: readonly NodeId[]): ConfigServerEntry {
  const zoneOf = (voter: ConfigServerEntry): string | undefined => servers.find((each) => sharesHost(voter, each))?.zone
  const inZone = (voter: ConfigServerEntry): number =>
    configServers.filter((each) => zoneOf(each) === zoneOf(voter)).length
  return configServers.toSorted(
    (a, b) =>
      Number(down.includes(b.id)) - Number(down.includes(a.id)) ||
      inZone(b) - inZone(a) ||
      b.address.localeCompare(a.address, 'en', { numeric: true }),
  )[0]!
}
