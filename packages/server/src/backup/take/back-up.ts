// Takes one backup: plans it, checks that it may replace what is at its path, writes it, and judges whether it is whole.
import { DEFAULT_GROUP, whenAborted, type BackupHead, type BackupManifest, type ClusterId } from '@coppice/protocol'
import { EXIT, ExitError } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Operator } from '../../base/operator.ts'
import { reportMissing } from '../read/missing-keys.ts'
import { lackingGroups } from '../read/omissions.ts'
import type { ReadSettings } from '../read/open-backup.ts'
import { PIPE, pathBelow, targetAt, type BackupTarget } from '../storage/backup-file.ts'
import { contentOf, fileNameOf } from '../storage/catalog.ts'
import { fetchBackup, type Fetched } from './fetch-backup.ts'
import { hasLostGroup, planBackup, type BackupPlan, type BackupRequest } from './plan-backup.ts'
import { existingAt, refuseToReplace } from './replacement.ts'

export interface BackupJob {
  readonly operator: Operator & ReadSettings
  readonly request: BackupRequest
  /** Called for each file that has been written, even if it is partial. */
  readonly onWritten: (file: WrittenBackup) => void
}

export interface WrittenBackup extends Fetched {
  readonly path: string
  readonly manifest: BackupManifest
}

/** With a sequence number, `destination` is the directory of a schedule. `failure` is set if the file lacks values. */
export async function backUp(
  job: BackupJob,
  destination: string,
  sequence: number | undefined,
  signal: AbortSignal,
): Promise<{ cluster: ClusterId; failure?: string }> {
  const { operator, request } = job
  const atMs = Date.now()
  const existing = sequence === undefined ? await existingAt(operator, destination) : undefined
  signal.throwIfAborted()
  const plan = await new Promise<BackupPlan>((resolve, reject) => {
    const forget = whenAborted(signal, () => reject(signal.reason as Error))
    planBackup(operator, request).then(resolve, reject).finally(forget)
  })
  const { manifest, sources, unavailable } = plan
  const staleIn = (heads: readonly BackupHead[]): BackupHead[] =>
    heads.filter(({ group, epoch }) => epoch < (sources.get(group)!.epoch ?? 0))
  const check = ({ heads, lost }: Fetched): void => {
    const lacksData = lost.length > 0 || staleIn(heads).length > 0
    const isEncrypted = request.encryptTo !== undefined
    if (existing !== undefined) refuseToReplace(destination, existing, { manifest, heads, lacksData, isEncrypted })
  }
  let path = destination
  const targetFor = (head: BackupHead, mayLackValues: boolean): BackupTarget => {
    if (sequence === undefined) return targetAt(destination, { mustBeNew: existing?.kind === 'forbidden' })
    // A file of `--group main` has the same kind of name as a whole one, which it must not push out of a schedule.
    const lacksGroups = head.group === DEFAULT_GROUP && lackingGroups(manifest).length > 0
    const content = contentOf(head, manifest, lacksGroups || mayLackValues || staleIn([head]).length > 0)
    path = pathBelow(destination, fileNameOf(head.group, { atMs, sequence, content }))
    return targetAt(path)
  }
  const fetched = await fetchBackup(operator, plan, targetFor, check, destination === PIPE, signal).catch(
    async (error: unknown) => {
      // The start of a file lists its groups, and a pipe cannot begin again.
      if (destination === PIPE || signal.aborted || !(await hasLostGroup(operator, plan))) throw error
    },
  )
  if (fetched === undefined) {
    note('a group has been removed meanwhile; beginning again without it')
    return backUp(job, destination, sequence, signal)
  }
  const { heads, lost } = fetched
  job.onWritten({ ...fetched, path, manifest })
  reportMissing(lost)
  if (unavailable.length > 0)
    throw new ExitError(EXIT.incomplete, `${path} was written without ${unavailable.join(', ')}`)
  const [stale] = staleIn(heads)
  if (stale !== undefined)
    throw new ExitError(
      EXIT.incomplete,
      `${path} lacks the writes of group ${stale.group} after epoch ${stale.epoch}, because ${stale.from} is not a member any more`,
    )
  const { cluster } = heads[0]!
  if (lost.length === 0) return { cluster }
  // A server shows this message to callers who may not read the keys.
  return { cluster, failure: `${path} lacks keys with damaged values, which "coppice backup verify" lists` }
}
