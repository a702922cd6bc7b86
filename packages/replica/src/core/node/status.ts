// The status that a replica reports to the CLI and to tests.
import { NEWEST_PROTOCOL, remarksOf, type ProcessStatus, type StatusCondition } from '@coppice/protocol'
import type { Parts } from '../parts/parts.ts'
import type { Services } from '../services/services.ts'
import { lostValueMessage } from '../journal/values/value-errors.ts'

type Needs = Pick<
  Services,
  | 'access'
  | 'bytes'
  | 'disk'
  | 'lag'
  | 'log'
  | 'options'
  | 'recovered'
  | 'role'
  | 'space'
  | 'state'
  | 'step'
  | 'supervision'
  | 'versions'
>

export function statusOf(
  s: Needs,
  { backfill, fetch, lease, scrub, standby }: Pick<Parts, 'backfill' | 'fetch' | 'lease' | 'scrub' | 'standby'>,
  mayNameKeys: boolean,
): ProcessStatus {
  const left = lease.left(s.step.now)
  const upgradesTo = s.versions.awaitedUpgrade
  const code = s.supervision?.code?.()
  const { lacking } = s.access.callers
  const { freeDiskBytes, memory, forecast } = s.space
  const journal = s.recovered.changes
  const [oldest] = journal.blocks
  const isPartlyDropped = oldest !== undefined && oldest.firstIndex < journal.floor
  const role = s.role.leading ? 'primary' : s.role.activated ? 'backup' : 'spare'
  const standbyLagMs = s.lag.ms
  const isStuck = s.role.follows && standby.problem !== undefined
  const stuck = isStuck ? [{ code: 'standby-stuck', message: `cannot follow the log: ${standby.problem}` }] : []
  return {
    id: s.options.id,
    group: s.role.meta.group,
    role,
    pid: s.options.pid,
    uptimeMs: Math.floor(s.step.now - s.options.startedAt),
    address: s.options.address,
    epoch: s.role.meta.epoch,
    nextIndex: s.log.nextIndex,
    commitIndex: s.role.commitIndex,
    durableIndex: s.disk.durableIndex,
    lease: left > 0 ? Math.round(left) : 'none',
    sealedFor: s.role.meta.sealedFor,
    base: s.log.base,
    logBytes: s.log.bytesKept,
    fullBytes:
      s.log.snapshotBytes + s.log.bytesSinceSnapshot + (journal.id === undefined ? 0 : journal.end - journal.start),
    ...remarksOf([...conditionsNow(s, fetch.progress ?? backfill.progress, scrub, mayNameKeys), ...stuck]),
    version: s.options.version,
    machine: s.versions.machine,
    ...(upgradesTo === undefined ? {} : { upgradesTo }),
    ...(code === undefined ? {} : { code }),
    ...(standbyLagMs === undefined ? {} : { standbyLagMs }),
    ...(isPartlyDropped && { partlyDropped: [oldest.firstIndex, oldest.lastIndex] }),
    protocol: NEWEST_PROTOCOL,
    freeDiskBytes,
    ...(memory === undefined ? {} : { memory }),
    fullIn: forecast.fullIn,
    ...(lacking === undefined ? {} : { lacking }),
  }
}

function conditionsNow(
  s: Needs,
  copy: string | undefined,
  scrub: Parts['scrub'],
  mayNameKeys: boolean,
): StatusCondition[] {
  const conditions: StatusCondition[] = []
  const phase = phaseOf(s, mayNameKeys)
  if (phase !== undefined) conditions.push(phase)
  if (copy !== undefined) conditions.push({ code: 'copying', message: copy })
  const { shortage, diskRefusal } = s.space
  if (shortage !== undefined)
    conditions.push({
      code: diskRefusal === undefined ? 'no-space' : 'disk-refuses',
      message: `${s.options.id} ${shortage}`,
    })
  conditions.push(...scrub.conditions(mayNameKeys))
  if (!s.role.leading) return conditions
  const { problem } = s.versions
  if (problem !== undefined) conditions.push({ code: 'upgrade-failed', message: problem })
  const { poisonedEntry } = s.versions
  if (poisonedEntry !== undefined) conditions.push({ code: 'poisoned-entry', ...poisonedEntry })
  return conditions
}

/** The transition that the replica is in, if any. */
function phaseOf(s: Needs, mayNameKeys: boolean): StatusCondition | undefined {
  if (s.role.reloading) return { code: 'rebuilding', message: 'rebuilding its state from disk' }
  if (s.state.stateless)
    return { code: 'rebuilding', message: 'rebuilding its state from a snapshot that it is receiving' }
  const { diverged } = s.role.meta
  if (diverged !== undefined) {
    const message = `diverged from the majority at index ${diverged.index} (command ${diverged.command}), and waits to be rebuilt`
    return { code: 'rebuilding', message }
  }
  const stuckOn = s.recovered.changes.values?.job.stuckOn
  if (stuckOn !== undefined) {
    const reason = mayNameKeys ? lostValueMessage(stuckOn, s.bytes) : 'a value is lost'
    return { code: 'entry-waits', message: `cannot apply its log, because ${reason}` }
  }
  if (s.role.leaving) return { code: 'leaving', message: 'waits until the group continues without it' }
  if (s.role.sealed && !s.role.follows) return { code: 'sealed', message: `sealed for epoch ${s.role.meta.sealedFor}` }
  if (s.role.draining)
    return {
      code: 'draining',
      message: `draining for epoch ${s.role.drain!.epoch}, whose primary is ${s.role.drain!.target}`,
    }
  if (!s.role.activated || s.role.leading || s.role.primary !== s.options.id) return undefined
  const restarted = s.recovered.meta.claim === s.role.meta.epoch
  const message = restarted ? 'restarted as the primary, and waits for the next epoch' : 'becoming primary'
  return { code: 'becoming-primary', message }
}
