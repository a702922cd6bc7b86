// The status that a replica reports to the CLI and to tests.
import { NEWEST_PROTOCOL, remarksOf, STATE_DIFFERS, type ProcessStatus, type StatusCondition } from '@coppice/protocol'
import type { Lease } from './lease.js'
import type { Shared } from './shared.js'

export function statusOf(s: Shared, lease: Lease): ProcessStatus {
  const left = lease.left(s.now)
  const { lacking } = s.access.callers
  const { freeDiskBytes, memory, forecast } = s.space
  const role = s.leading ? 'primary' : s.activated ? 'backup' : 'spare'
  return {
    id: s.options.id,
    group: s.meta.group,
    role,
    pid: s.options.pid,
    uptimeMs: Math.floor(s.now - s.options.startedAt),
    address: s.options.address,
    epoch: s.meta.epoch,
    nextIndex: s.log.nextIndex,
    commitIndex: s.commitIndex,
    durableIndex: s.disk.durableIndex,
    lease: left > 0 ? Math.round(left) : 'none',
    sealedFor: s.meta.sealedFor,
    base: s.log.base,
    logBytes: s.log.bytesKept,
    fullBytes: s.log.snapshotBytes + s.log.bytesSinceSnapshot,
    ...remarksOf(conditionsNow(s)),
    version: s.options.version,
    machine: s.versions.machine,
    protocol: NEWEST_PROTOCOL,
    freeDiskBytes,
    ...(memory === undefined ? {} : { memory }),
    fullIn: forecast.fullIn,
    ...(lacking === undefined ? {} : { lacking }),
  }
}

function conditionsNow(s: Shared): StatusCondition[] {
  const conditions: StatusCondition[] = []
  const phase = phaseOf(s)
  if (phase !== undefined) conditions.push(phase)
  const { shortage } = s.space
  if (shortage !== undefined) conditions.push({ code: 'no-space', message: `${s.options.id} ${shortage}` })
  // Only the current primary has compared its state with that of the current members.
  if (!s.leading) return conditions
  for (const [storeId, { id, command, index }] of s.divergedMembers) {
    if (!s.isMember({ id, storeId })) continue
    const message = `${STATE_DIFFERS} that of ${id}, first by the command ${command} at index ${index}`
    conditions.push({ code: 'state-differs', message, server: id })
  }
  const { problem } = s.versions
  if (problem !== undefined) conditions.push({ code: 'upgrade-failed', message: problem })
  const { poisonedEntry } = s.versions
  if (poisonedEntry !== undefined) conditions.push({ code: 'poisoned-entry', ...poisonedEntry })
  return conditions
}

/** The transition that the replica is in, if any. */
function phaseOf(s: Shared): StatusCondition | undefined {
  if (s.reloading) return { code: 'rebuilding', message: 'rebuilding its state from disk' }
  if (s.stateless) return { code: 'rebuilding', message: 'rebuilding its state from a snapshot that it is receiving' }
  const { diverged } = s.meta
  if (diverged !== undefined) {
    const message = `diverged from the majority at index ${diverged.index} (command ${diverged.command}), and waits to be rebuilt`
    return { code: 'rebuilding', message }
  }
  if (s.leaving) return { code: 'leaving', message: 'waits until the group continues without it' }
  if (s.sealed) return { code: 'sealed', message: `sealed for epoch ${s.meta.sealedFor}` }
  if (s.draining)
    return { code: 'draining', message: `draining for epoch ${s.drain!.epoch}, whose primary is ${s.drain!.target}` }
  if (!s.activated || s.leading || s.primary !== s.options.id) return undefined
  const restarted = s.recovered.meta.claim === s.meta.epoch
  const message = restarted ? 'restarted as the primary, and waits for the next epoch' : 'becoming primary'
  return { code: 'becoming-primary', message }
}
