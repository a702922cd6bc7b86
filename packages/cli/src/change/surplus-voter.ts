// Chooses the config server that gives up its vote when a cluster shrinks.
import type { ConfigServerEntry, ConfigState, NodeId } from '@coppice/protocol'
import { demotedVoters, sharesHost } from '@coppice/protocol/internal/helpers'
import { FIRST_SERVERS } from '@coppice/server/internal/host'

/**
 * Prefers the server of a demoted host, then one that is `down`, then one in the zone with the most voters, then the one with the highest address. The
 * hosts that keep their votes are thus those that a StatefulSet keeps when it is scaled down. The first host is
 * exempt from the last rule, because the URL that `init` printed names no other.
 */
export function surplusVoter(main: ConfigState, down: readonly NodeId[]): ConfigServerEntry {
  const { configServers, servers } = main
  const demoted = demotedVoters(main)
  const zoneOf = (voter: ConfigServerEntry): string | undefined => servers.find((each) => sharesHost(voter, each))?.zone
  const inZone = (voter: ConfigServerEntry): number =>
    configServers.filter((each) => zoneOf(each) === zoneOf(voter)).length
  return configServers.toSorted(
    (a, b) =>
      Number(demoted.includes(b.id)) - Number(demoted.includes(a.id)) ||
      Number(down.includes(b.id)) - Number(down.includes(a.id)) ||
      inZone(b) - inZone(a) ||
      Number(a.id === FIRST_SERVERS[0]) - Number(b.id === FIRST_SERVERS[0]) ||
      b.address.localeCompare(a.address, 'en', { numeric: true }),
  )[0]!
}
