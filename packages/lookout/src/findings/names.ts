// Servers that are not who they are taken for: two processes under one name, an address that leads
// to another server.
import type { Finding } from './finding.js'
import { LATELY_MS, type Looked, type LookedAt } from './looked.js'

/** A server registers once; two under one name take turns. */
const TURNS = 3

export function nameFindings(looked: LookedAt): Finding[] {
  return [...astray(looked), ...elsewhere(looked), ...twice(looked)]
}

/** Of an address that whoever looks was given; a registered one is named as the server that it misses. */
function astray({ state, servers }: LookedAt): Finding[] {
  const known = [...(state?.configServers ?? []), ...(state?.servers ?? [])].map(({ id }) => id)
  return servers
    .filter(({ id, diagnosis }) => diagnosis?.name === 'other-cluster' && !known.includes(id))
    .map(({ id, diagnosis }) => ({
      name: 'address',
      cause: `the addresses that were given here are of two clusters: ${diagnosis!.words}`,
      effect: 'A program with these addresses may speak with the wrong cluster, or fail with WRONG_CLUSTER',
      next: `Take ${id} out of --config, COPPICE_URL or coppice.json, here and in programs`,
    }))
}

function elsewhere({ servers }: LookedAt): Finding[] {
  return servers.flatMap(({ id, address, kind, status }) => {
    if (status === undefined || status.id === id || status.id === '') return []
    const option = kind === 'config' ? '--peers' : '--advertise'
    return [
      {
        name: 'address',
        cause: `${address} is registered as the address of ${id}, but ${status.id} answers there`,
        effect: `Nobody finds ${id}`,
        next: `Start ${id} on an address of its own, and name that: ${option}`,
      },
    ]
  })
}

function twice({ servers }: LookedAt): Finding[] {
  const events = servers.flatMap(({ events: own = [] }) => own.filter(({ agoMs }) => agoMs < LATELY_MS))
  return servers.flatMap((server) => {
    const places = events.flatMap(({ name, fields }) =>
      name === 'serverRegistered' && fields['id'] === server.id ? [String(fields['address'])] : [],
    )
    const stranger = events.find(({ name, fields }) => name === 'strangerRefused' && fields['id'] === server.id)
    const addresses = new Set(places)
    const takesTurns = places.length >= TURNS && addresses.size > 1
    // Without its data the registered one is refused itself.
    if (!takesTurns && (stranger === undefined || !isWell(server))) return []
    if (stranger !== undefined) addresses.add(String(stranger.fields['address'])).add(server.address)
    return [
      {
        name: 'twice',
        cause: `two processes are called ${server.id}: at ${[...addresses].join(' and ')}`,
        effect: takesTurns
          ? 'They push each other out, and neither is of use'
          : 'The one that came later is not admitted',
        next: `Stop the one that should not be there, or start it under a name and with a directory of its own: --id NAME --data DIR`,
      },
    ]
  })
}

function isWell({ status }: Looked): boolean {
  return status !== undefined && status.epoch > 0
}
