// Runs a schedule of backups in this process, for `coppice backup --every`.
import { makeDirectory } from '@coppice/runtime'
import { EXIT, ExitError, messageOf } from '../../base/exit.ts'
import { LostValuesError } from '../read/missing-keys.ts'
import { isS3 } from '../storage/backup-file.ts'
import { unrelatedClusters } from '../storage/catalog.ts'
import { backUp, type BackupJob } from '../take/back-up.ts'
import { ASK_TIMEOUT_MS } from '../take/find-replica.ts'
import { Schedule } from './schedule.ts'

/** Resolves when `signal` is aborted. A backup that fails is reported to `warn`, and the schedule goes on. */
export async function backUpEvery(
  job: BackupJob,
  schedule: { readonly location: string; readonly everyMs: number; readonly keep: number },
  warn: (warning: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const { operator } = job
  try {
    if (!isS3(schedule.location)) makeDirectory(schedule.location)
  } catch (error) {
    throw new ExitError(EXIT.error, `${schedule.location} cannot be created: ${messageOf(error)}`)
  }
  let reported = ''
  await new Schedule({
    ...{ ...schedule, folder: '', group: operator.group },
    // A backup does not need the config service. If that does not answer, the first backup is taken at once.
    cluster: () =>
      operator
        .withAdmin(ASK_TIMEOUT_MS, async (admin) => (await admin.getGroup()).state.clusterId)
        .catch(() => undefined),
    takeBackup: async (dir, sequence) => {
      // The exit code describes the last backup.
      process.exitCode = EXIT.ok
      const { cluster, failure } = await backUp(job, dir, sequence, signal)
      if (failure !== undefined) throw new LostValuesError(cluster, failure)
      return cluster
    },
    onFailure: (error) => warn(`the backup failed: ${messageOf(error)}`),
    onWarning: warn,
    onListed: (files, cluster) => {
      const others = unrelatedClusters(files, cluster).join(', ')
      if (others !== '' && others !== reported)
        warn(`${schedule.location} holds backups of another cluster (${others}); see "coppice backup ls"`)
      reported = others
    },
  }).run(signal)
}
