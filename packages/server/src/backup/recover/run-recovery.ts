// The steps of a recovery: its plan, the reasons to refuse it, the operator's confirmation, and its completion.
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { confirm } from '../../base/confirm.ts'
import { EXIT, ExitError } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Machine } from '../../host/machine-file.ts'
import { loadMergeables } from '../../machines/mergeables.ts'
import { lostField, reportMissing } from '../read/missing-keys.ts'
import type { RestoreSettings } from '../restore/restore-into.ts'
import {
  finishRecovery,
  hasPendingRecovery,
  lostInPending,
  prepareRecovery,
  surveySincePending,
  type Recovered,
  type SincePending,
} from './recover.ts'
import { chooseCa, createCa, hasCurrentCa, type RecoveryCa } from './recovery-ca.ts'
import { planRecovery, type Survivor } from './recovery-plan.ts'
import { describePlan, describeSilence, planAsJson } from './recovery-report.ts'
import { printedCommand } from '../../base/printed-command.ts'

export interface RecoveryFlags {
  readonly yes?: boolean
  readonly dryRun?: boolean
  readonly allowDataLoss?: boolean
  readonly force?: boolean
  readonly caFrom?: string
  readonly keepExpired?: boolean
}

export interface Recovery {
  readonly settings: RestoreSettings
  readonly flags: RecoveryFlags
  /** Receives the plan of a dry run, as JSON and as text. */
  readonly showPlan: (json: object, text: string) => void
}

/** Recovers servers that were started one by one. Returns the result as JSON, or undefined if nothing was changed. */
export function recoverServers(recovery: Recovery, survivor: Survivor): Promise<object | undefined> {
  return recover(recovery, survivor, undefined, () => Promise.resolve())
}

/** Like `recoverServers`, for a host. `save` stores the host's new description, and returns what it has stored. */
export async function recoverHost(
  recovery: Recovery,
  dataDir: string,
  before: Machine,
  save: (host: Machine) => Machine,
): Promise<{ result: object; host: Machine; keepsCa: boolean; formats: readonly string[] } | undefined> {
  const { configServer, replica } = before
  const survivor = { ...before, configDir: join(dataDir, configServer.id), replicaDir: join(dataDir, replica.id) }
  let host: Machine = { ...before, configServers: [configServer], settled: true, standby: undefined }
  const caOf = (): Promise<RecoveryCa> => chooseCa(recovery.settings, survivor, host, recovery.flags.caFrom)
  let keepsCa = true
  let formats: readonly string[] = []
  const result = await recover(recovery, survivor, caOf, async (recovered) => {
    const { createsCa, oldDataDir } = recovered
    formats = recovered.formats
    keepsCa = createsCa === undefined ? await hasCurrentCa(survivor) : !createsCa
    if (!keepsCa) await createCa(survivor, host, oldDataDir)
    host = save(host)
  })
  return result && { result, host, keepsCa, formats }
}

async function recover(
  { settings, flags, showPlan }: Recovery,
  survivor: Survivor,
  caOf: (() => Promise<RecoveryCa>) | undefined,
  beforeStart: (recovered: Recovered) => Promise<void>,
): Promise<object | undefined> {
  let summary = {}
  if (hasPendingRecovery(survivor)) {
    const since = await surveySincePending(survivor)
    if (flags.force !== true) refuseOutdated(since)
    note('An earlier recovery was confirmed and then interrupted. This command completes it.')
    if (since.silent.length > 0) note(describeSilence(since.silent))
    if (flags.dryRun === true) return void reportMissing(lostInPending(survivor))
    if (flags.yes !== true && process.stdin.isTTY === true && !(await confirm('Complete the recovery?')))
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed')
  } else {
    const mergeables = await loadMergeables(settings.mergeables)
    const plan = await planRecovery(survivor, mergeables, flags.dryRun === true ? tmpdir() : undefined)
    const ca = await caOf?.()
    summary = planAsJson(plan, ca?.source)
    if (plan.quorum !== undefined && flags.force !== true)
      throw new ExitError(
        EXIT.conditionNotMet,
        `the cluster can still form a quorum, because the config servers at ${plan.quorum.join(', ')} answer. ` +
          `${plan.fenced ? 'Run "coppice doctor --data DIR" on one of those hosts' : `Start this host again and run "${printedCommand('doctor')}"`}. To replace that cluster anyway, add --force`,
      )
    if (flags.dryRun === true) {
      if (plan.lost.length > 0) process.exitCode = EXIT.incomplete
      return void showPlan(summary, describePlan(plan, ca?.source))
    }
    if (plan.distrusting.length > 0 && flags.force !== true)
      throw new ExitError(
        EXIT.conditionNotMet,
        `the newer cluster at ${plan.distrusting.join(', ')} does not accept this host's certificate, so a recovery here cannot fence it, and both would serve. ` +
          'Stop all hosts of that cluster first, and keep their data directories',
      )
    note(describePlan(plan, ca?.source))
    if ((!plan.lossless || plan.lost.length > 0) && flags.allowDataLoss !== true)
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed: add --allow-data-loss to recover from this host')
    if (flags.yes !== true && process.stdin.isTTY !== true)
      throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
    if (flags.yes !== true && !(await confirm('Recover the cluster from this host?')))
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed')
    // The CA comes first, so that an interrupted recovery can be completed without the backup.
    ca?.store?.()
    await prepareRecovery(plan, {
      mergeables,
      keepExpired: flags.keepExpired,
      createsCa: ca?.source === 'new',
    })
  }
  const lost = lostInPending(survivor)
  const { clusterId, oldDataDir } = await finishRecovery(survivor, beforeStart)
  const oldData = [survivor.configDir, survivor.replicaDir].map((dir) => join(dir, oldDataDir))
  note(
    `Recovered as cluster ${clusterId}. The old stores are in ${oldData.join(' and ')}; keep them until you have checked the cluster.`,
  )
  reportMissing(lost)
  return { ...summary, ...lostField(lost), clusterId, oldData }
}

/** The confirmation of an interrupted recovery does not cover a cluster that has served since. */
function refuseOutdated({ quorum, rebuilt }: SincePending): void {
  if (rebuilt.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `an earlier recovery was interrupted, and the cluster has since been recovered or restored on another host: it runs at ${rebuilt.join(', ')}. ` +
        'Save the writes that only this host has with "coppice recover --export stranded-writes" and the same --data, rename the data directory, and join that cluster as a new host. ' +
        'With --force, the recovery is completed anyway, and one of the two clusters fences the other',
    )
  if (quorum.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `an earlier recovery was interrupted, and the cluster has continued without this host: the config servers at ${quorum.join(', ')} answer. ` +
        'Rename the data directory, and join that cluster as a new host. To complete the recovery and replace that cluster anyway, add --force',
    )
}
