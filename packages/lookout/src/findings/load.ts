// Processes that have too little: time of the processor, memory, open files, or room for watches.
import { MAX_WATCHES, MAX_WATCHES_PER_CONNECTION } from '@coppice/protocol'
import type { Finding } from './finding.js'
import { LATELY_MS, type Looked, type LookedAt } from './looked.js'

const MiB = 1024 * 1024
const NEARLY = 0.9
/** Stalls shorter than this hurt nobody: members are given up after a second. */
const STALL_MS = 500
/** No program needs so many by one connection: one watch tells of a whole prefix. */
const MANY_WATCHES = MAX_WATCHES_PER_CONNECTION / 10

export function loadFindings({ servers }: LookedAt): Finding[] {
  return servers.flatMap((server) => [...stalls(server), ...heap(server), ...openFiles(server), ...watches(server)])
}

function stalls({ id, events = [] }: Looked): Finding[] {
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
      cause: `${id} stood still for ${Math.round(longest)} ms within the last minute: its event loop was blocked, or it got no processor`,
      effect: 'Who stands still for a second is taken for dead and replaced',
      next: `On its machine look for who takes the processor (top), or for code that computes without a pause in a program that runs the server itself (node --cpu-prof)`,
    },
  ]
}

/** What the machine allows is looked at elsewhere; Node gives JavaScript only a part of it. */
function heap({ id, vitals }: Looked): Finding[] {
  if (vitals === undefined) return []
  const { usedBytes, limitBytes } = vitals.heap
  if (usedBytes < limitBytes * NEARLY) return []
  const [used, limit] = [usedBytes, limitBytes].map((bytes) => Math.round(bytes / MiB)) as [number, number]
  return [
    {
      name: 'memory',
      cause: `the memory of ${id} is nearly full: ${used} of the ${limit} MiB that Node gives JavaScript are used`,
      effect: 'Without any the server ends',
      next: `Delete keys that nobody needs, or restart it with more: NODE_OPTIONS=--max-old-space-size=${2 * limit}`,
    },
  ]
}

function openFiles({ id, vitals }: Looked): Finding[] {
  if (vitals === undefined) return []
  const { count, most, files } = vitals.connections
  if (count < most * NEARLY) return []
  return [
    {
      name: 'files',
      cause: `${id} has ${count} connections, and its ${files} open files allow ${most}`,
      effect: 'Clients that come now are refused',
      next: 'Restart it with more: ulimit -n 65536, or LimitNOFILE=65536 in its systemd unit',
    },
  ]
}

function watches({ id, vitals }: Looked): Finding[] {
  const { count = 0, mostOfOne = 0 } = vitals?.replica?.watches ?? {}
  if (mostOfOne < MANY_WATCHES && count < MAX_WATCHES * NEARLY) return []
  return [
    {
      name: 'watches',
      cause: `one client has ${mostOfOne} of the ${count} watches at ${id}: it seems to begin watches and not to end them`,
      effect: `From ${MAX_WATCHES_PER_CONNECTION} on it gets no more, and every change is looked up for each of them`,
      next: 'In that program end each watch that is needed no more (leave its loop, or abort its signal), or watch a prefix instead of many keys',
    },
  ]
}
