// Finds processes that are short of CPU time, heap, file descriptors or watch slots.
import { MAX_WATCHES, MAX_WATCHES_PER_CONNECTION } from '@coppice/protocol'
import type { Finding } from '../finding.ts'
import { LATELY_MS, type InspectedServer, type InspectedCluster } from '../view/inspection.ts'
import { largestHolder, limitFindings } from './limits.ts'

const MiB = 1024 * 1024
const NEARLY = 0.9
/**
 * The shortest stall that is reported, in ms. The config leader names a server whose shorter stalls keep delaying
 * writes.
 */
const STALL_MS = 500
/** This many watches on one connection suggest a leak, because a single watch can cover a whole prefix. */
const MANY_WATCHES = MAX_WATCHES_PER_CONNECTION / 10

export function loadFindings(cluster: InspectedCluster): Finding[] {
  const ofServers = cluster.servers.flatMap((server) => [
    ...stalls(server),
    ...heap(server),
    ...openFiles(server),
    ...watches(server),
  ])
  return [...ofServers, ...limitFindings(cluster)]
}

function stalls({ id, events = [] }: InspectedServer): Finding[] {
  const longest = Math.max(
    0,
    ...events
      .filter(({ name, agoMs }) => name === 'loopStalled' && agoMs < LATELY_MS)
      .map(({ fields }) => Number(fields['sleptMs'])),
  )
  if (longest < STALL_MS) return []
  return [
    {
      name: 'stall',
      cause: `${id} stalled for ${Math.round(longest)} ms within the last minute: its event loop was blocked, or it got no CPU time`,
      effect: 'Writes wait for a member that stalls, until it is replaced',
      next: `Check what uses the CPU on its host (top). If the server is embedded in your program, look for code that blocks the event loop (node --cpu-prof)`,
    },
  ]
}

/** Checks the JavaScript heap limit. The memory of the host is checked in free-space.ts. */
function heap({ id, vitals }: InspectedServer): Finding[] {
  if (vitals === undefined) return []
  const { usedBytes, limitBytes } = vitals.heap
  if (usedBytes < limitBytes * NEARLY) return []
  const [used, limit] = [usedBytes, limitBytes].map((bytes) => Math.round(bytes / MiB)) as [number, number]
  return [
    {
      name: 'memory',
      cause: `the JavaScript heap of ${id} is nearly full: ${used} of ${limit} MiB are used`,
      effect: 'The server exits when the heap is exhausted',
      next: `Delete unused keys, or restart it with a larger heap: NODE_OPTIONS=--max-old-space-size=${2 * limit}`,
    },
  ]
}

function openFiles({ id, vitals }: InspectedServer): Finding[] {
  if (vitals === undefined) return []
  const { count, most, files } = vitals.connections
  if (count < most * NEARLY) return []
  return [
    {
      name: 'files',
      cause: `${id} has ${count} connections, and its limit of ${files} open files allows ${most}${largestHolder(vitals.replica?.holders?.connections)}`,
      effect: 'New clients are refused at the limit',
      next: 'Restart it with a higher limit: ulimit -n 65536, or LimitNOFILE=65536 in its systemd unit',
    },
  ]
}

function watches({ id, vitals }: InspectedServer): Finding[] {
  const { count = 0, mostOfOne = 0 } = vitals?.replica?.watches ?? {}
  if (mostOfOne < MANY_WATCHES && count < MAX_WATCHES * NEARLY) return []
  return [
    {
      name: 'watches',
      cause: `one client has ${mostOfOne} of the ${count} watches at ${id}, so it probably leaks watches${largestHolder(vitals?.replica?.holders?.watches)}`,
      effect: `Its new watches are refused at ${MAX_WATCHES_PER_CONNECTION}, and every write is matched against all of them`,
      next: 'In that application, end each watch that is no longer needed (leave its loop, or abort its signal), or watch a prefix instead of many keys',
    },
  ]
}
