// Finds mistaken identities: two processes with one id, or an address that leads to another server.
import type { Liveness } from '@coppice/protocol'
import type { Finding } from '../finding.ts'
import { LATELY_MS, type InspectedServer, type InspectedCluster } from '../view/inspection.ts'

/**
 * This many recent registrations of one id suggest that two processes share the id. A server normally registers once,
 * but two such processes keep replacing each other's registration.
 */
const TURNS = 3

type Events = NonNullable<InspectedServer['events']>

export function nameFindings(looked: InspectedCluster): Finding[] {
  return [...astray(looked), ...misaddressed(looked.servers, looked.liveness), ...twice(looked)]
}

/**
 * Finds addresses that the user supplied and that lead to another cluster. A wrong address in the cluster's own
 * configuration is reported elsewhere, as a failed server.
 */
function astray({ state, servers }: InspectedCluster): Finding[] {
  const known = [...(state?.configServers ?? []), ...(state?.servers ?? [])].map(({ id }) => id)
  return servers
    .filter(({ id, diagnosis }) => diagnosis?.name === 'other-cluster' && !known.includes(id))
    .map(({ id, diagnosis }) => ({
      name: 'address',
      cause: `the given addresses belong to two clusters: ${diagnosis!.words}`,
      effect: 'An application with these addresses may connect to the wrong cluster or fail with WRONG_CLUSTER',
      next: `Remove ${id} from --config, COPPICE_URL or coppice.json, here and in applications`,
    }))
}

/** Finds registered addresses at which another server of the cluster answers. */
export function misaddressed(servers: readonly InspectedServer[], liveness: Liveness | undefined): Finding[] {
  // A server that is down is reported as that, whoever has taken its address.
  const down =
    liveness === undefined
      ? []
      : [liveness.configServers, ...Object.values(liveness.groups)].flatMap((each) => each.down)
  return servers.flatMap(({ id, kind, diagnosis }) => {
    if (diagnosis?.name !== 'other-server' || down.includes(id)) return []
    const option = kind === 'config' ? '--peers' : '--advertise'
    return [
      {
        name: 'address',
        cause: `the registered address of ${id} is wrong: ${diagnosis.words}`,
        effect: `${id} cannot be reached`,
        next: `Start ${id} at an address of its own, and set that address with --listen of "coppice run", or ${option} of "coppice server"`,
      },
    ]
  })
}

function twice({ state, servers }: InspectedCluster): Finding[] {
  const events = servers.flatMap(({ events: own = [] }) => own.filter(({ agoMs }) => agoMs < LATELY_MS))
  return servers.flatMap((server) => {
    const places = events.flatMap(({ name, fields }) =>
      name === 'serverRegistered' && fields['id'] === server.id ? [String(fields['address'])] : [],
    )
    const stranger = refusalOfTwin(server, state?.group, events)
    const addresses = new Set(places)
    const takesTurns = places.length >= TURNS && addresses.size > 1
    // Report a refused process with the same id only if the registered server is healthy. Otherwise the refused process
    // may be the registered server itself, restarted after losing its data.
    if (!takesTurns && (stranger === undefined || !isWell(server))) return []
    if (stranger !== undefined) addresses.add(String(stranger.fields['address'])).add(server.address)
    return [
      {
        name: 'twice',
        cause: `two processes use the id ${server.id}, at ${[...addresses].join(' and ')}`,
        effect: takesTurns
          ? 'Each keeps replacing the other, so neither can serve'
          : 'The process that started later is refused',
        next: `Stop the wrong process, or start it with an id and a data directory of its own: "coppice join --data DIR", or --id NAME --data DIR of "coppice server"`,
      },
    ]
  })
}

/**
 * Finds the refusal of another process with this server's id. The server itself is refused too while it runs without its
 * data, so a refusal does not count if the server has been restarted since, or if the refused address has registered.
 * Only the inspected group counts, because the server may still be refused in other groups.
 */
function refusalOfTwin(
  { id, status }: InspectedServer,
  group: string | undefined,
  all: Events,
): Events[number] | undefined {
  const events = all.filter(({ fields }) => fields['id'] === id && (fields['group'] ?? group) === group)
  const registrations = events.filter(({ name }) => name === 'serverRegistered')
  return events.find(
    ({ name, fields, agoMs }) =>
      name === 'strangerRefused' &&
      agoMs < (status?.uptimeMs ?? Infinity) &&
      !registrations.some((each) => each.agoMs <= agoMs && each.fields['address'] === fields['address']),
  )
}

function isWell({ status }: InspectedServer): boolean {
  return status !== undefined && status.epoch > 0
}
