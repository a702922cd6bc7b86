// Finds servers that are out of disk space or memory, or will be within a few days, and disks that have lost data.
import { findCondition, shortageOf } from '@coppice/protocol'
import type { Finding } from '../finding.ts'
import type { ServerSummary } from '../view/server-summary.ts'

const HOUR_MS = 3_600_000
const SOON_MS = 7 * 24 * HOUR_MS
const SHORT =
  'A server that is low on space cannot become the primary or a member. When too few members have space, the group accepts only reads and deletes'
const AS_NOW = 'This estimate assumes the growth rate of the last hours'

export function freeSpaceFindings(seen: readonly ServerSummary[], command: (args: string) => string): Finding[] {
  return seen.flatMap(({ id, freeDiskBytes, memory, fullIn, conditions }) => [
    ...waitingEntry(id, conditions),
    ...lostValues(conditions),
    ...damagedStore(conditions),
    ...damagedHistory(conditions, command),
    ...(refusingDisk(conditions) ??
      freeSpaceIn('disk', id, shortageOf({ freeDiskBytes: freeDiskBytes ?? Infinity }), fullIn?.diskMs)),
    ...freeSpaceIn(
      'memory',
      id,
      shortageOf({ freeDiskBytes: Infinity, memory: memory ?? undefined }),
      fullIn?.memoryMs,
    ),
  ])
}

function refusingDisk(conditions: ServerSummary['conditions']): Finding[] | undefined {
  const refusal = findCondition({ conditions }, 'disk-refuses')
  const next = 'Check the inodes (df -i, du -x --inodes) and the quota there. Remove files, or raise the limit'
  return refusal && [{ name: 'disk', cause: refusal.message, effect: SHORT, next }]
}

function waitingEntry(id: string, conditions: ServerSummary['conditions']): Finding[] {
  const wait = findCondition({ conditions }, 'entry-waits')
  const effect = 'It serves nothing until it has the value, or the state of a member that has applied the entry'
  const next =
    'Start any stopped server that may have a copy. If all members wait, stop the servers and use "coppice recover", which keeps the rest'
  return wait === undefined ? [] : [{ name: 'disk', cause: `${id} ${wait.message}`, effect, next }]
}

function lostValues(conditions: ServerSummary['conditions']): Finding[] {
  const loss = findCondition({ conditions }, 'values-lost')
  const effect = 'Reads of these keys fail there. Other keys are not affected'
  const next = 'Check the disk, and start or upgrade any server that may have a copy. Otherwise put or delete each key'
  return loss === undefined ? [] : [{ name: 'disk', cause: loss.message, effect, next }]
}

function damagedStore(conditions: ServerSummary['conditions']): Finding[] {
  const damage = findCondition({ conditions }, 'store-damaged')
  const effect = 'That server would not start again'
  const next =
    'Check the disk. A member with free space repairs this with its next snapshot; otherwise replace the server'
  return damage === undefined ? [] : [{ name: 'disk', cause: damage.message, effect, next }]
}

function damagedHistory(conditions: ServerSummary['conditions'], command: (args: string) => string): Finding[] {
  const damage = findCondition({ conditions }, 'history-damaged')
  if (damage === undefined) return []
  const effect = 'Current values are not affected. A read or a watch that needs that part ends the history there'
  const next = `Check the disk, start any server that may have a copy, and run "${command('verify')}". Otherwise give that history up with "${command(`kv purge-history --before ${damage.index}`)}"`
  return [{ name: 'disk', cause: damage.message, effect, next }]
}

const NEXT = {
  disk: (id: string) => `Free some space there (df -h, du -xh), or give ${id} a larger disk`,
  memory: (id: string) => `Delete unused keys, stop other programs on that host, or give ${id} more memory`,
}

function freeSpaceIn(
  name: 'disk' | 'memory',
  id: string,
  shortage: string | undefined,
  fullInMs: number | undefined,
): Finding[] {
  const next = NEXT[name](id)
  if (shortage !== undefined) return [{ name, cause: `${id} ${shortage}`, effect: SHORT, next }]
  if (fullInMs === undefined || fullInMs >= SOON_MS) return []
  return [{ name, cause: `the ${name} of ${id} will be full ${about(fullInMs)}`, effect: AS_NOW, next }]
}

function about(ms: number): string {
  const hours = Math.round(ms / HOUR_MS)
  if (hours < 1) return 'within the hour'
  return hours < 48 ? `in about ${hours} ${hours === 1 ? 'hour' : 'hours'}` : `in about ${Math.round(hours / 24)} days`
}
