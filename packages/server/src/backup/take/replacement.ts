// Decides whether a new backup may take the place of what is at its path. It may replace only a backup of the same
// cluster that holds nothing more than it does, so it never replaces a file that it cannot read.
import { statSync } from 'node:fs'
import { clusterNameOf, type BackupHead, type BackupManifest } from '@coppice/protocol'
import { BackupError } from '@coppice/replica/server'
import { ExitError, EXIT, exitCodeOf } from '../../base/exit.ts'
import { missingGroups } from '../read/omissions.ts'
import { isDamage, withBackup, type ReadSettings } from '../read/open-backup.ts'
import { backupAt, isDirectory, isS3, PIPE } from '../storage/backup-file.ts'
import { ageFileProblem } from '../storage/age-problems.ts'
import { IdentityError, isAgeFile } from '../storage/encryption.ts'
import { notReplaced } from '../storage/not-replaced.ts'

/** Enough to recognize a backup. */
const START_BYTES = 64

/** Describes the file at the path. `forbidden` means that S3 does not say whether there is one. */
export type Existing =
  | { readonly kind: 'nothing' | 'forbidden' }
  | {
      readonly kind: 'backup'
      readonly head: BackupHead
      readonly manifest: BackupManifest | undefined
      readonly isEncrypted: boolean
    }

/** The new backup, as far as it has been read. */
export interface Candidate {
  readonly manifest: BackupManifest
  readonly heads: readonly BackupHead[]
  /** Whether it lacks damaged values, or the writes that a former member has missed. */
  readonly lacksData: boolean
  readonly isEncrypted: boolean
}

/** Throws if the path holds something other than a backup that can be read. */
export async function existingAt(settings: ReadSettings, path: string): Promise<Existing> {
  if (path === PIPE) return { kind: 'nothing' }
  if (!isS3(path) && statSync(path, { throwIfNoEntry: false })?.isFile() === false)
    throw new ExitError(EXIT.usage, `${path} is not a file; add --every for a directory, or write - for stdout`)
  if (isS3(path) && isDirectory(path))
    throw new ExitError(EXIT.usage, `${path} is an S3 prefix: give the key of an object, or add --every`)
  let start: Buffer
  try {
    start = await startOf(path)
  } catch (error) {
    if (exitCodeOf(error) === EXIT.notFound) return { kind: 'nothing' }
    // Credentials that may only write cannot tell whether an object exists.
    if (exitCodeOf(error) === EXIT.auth) return { kind: 'forbidden' }
    throw error
  }
  if (start.length === 0) return { kind: 'nothing' }
  if (ageFileProblem(start.toString('latin1')) !== undefined) throw notReplaced(path, 'it is not a backup')
  const isEncrypted = isAgeFile(start)
  try {
    return await withBackup(settings, path, ({ head, manifest }) => ({ kind: 'backup', head, manifest, isEncrypted }))
  } catch (error) {
    if (error instanceof IdentityError)
      throw notReplaced(path, 'it is encrypted, and only its private key in --identity can show what it holds')
    if (error instanceof BackupError || isDamage(error))
      throw notReplaced(path, 'it is not a backup that this release can read')
    throw error
  }
}

async function startOf(path: string): Promise<Buffer> {
  let start = Buffer.alloc(0)
  for await (const part of backupAt(path)) {
    start = Buffer.concat([start, part.subarray(0, START_BYTES)])
    if (start.length >= START_BYTES) break
  }
  return start
}

export function refuseToReplace(path: string, existing: Existing, candidate: Candidate): void {
  const reason = reasonToKeep(existing, candidate)
  if (reason !== undefined) throw notReplaced(path, reason)
}

function reasonToKeep(existing: Existing, candidate: Candidate): string | undefined {
  const { manifest, heads, lacksData, isEncrypted } = candidate
  switch (existing.kind) {
    case 'nothing':
      return undefined
    // A server without conditional writes would replace the object.
    case 'forbidden':
      return lacksData || missingGroups(manifest).length > 0
        ? 'it cannot be read, and the new backup is partial'
        : undefined
    case 'backup':
      if (existing.isEncrypted && !isEncrypted) return 'it is encrypted, and the new backup is not'
      return surplusOf(existing.head, existing.manifest, heads[0]!, candidate)
  }
}

/** Describes what the old backup has, and the new one lacks. */
function surplusOf(
  old: BackupHead,
  oldManifest: BackupManifest | undefined,
  head: BackupHead,
  { manifest, lacksData }: Candidate,
): string | undefined {
  if (clusterNameOf(old.cluster) !== clusterNameOf(head.cluster))
    return `it is a backup of another cluster, ${old.cluster}`
  const accounted = [...manifest.groups, ...manifest.removedGroups]
  const groups = (oldManifest?.groups ?? [old.group]).filter((group) => !accounted.includes(group))
  if (groups.length > 0)
    return `it has ${groups.join(', ')}, and the new backup lacks ${groups.length === 1 ? 'that group' : 'those groups'}`
  if (lacksData) return 'the new backup lacks values or recent writes'
  if (oldManifest?.authority !== undefined && manifest.authority === undefined)
    return "it has the key of the cluster's CA, and the new backup does not"
  const isSameLog = old.cluster === head.cluster && old.group === head.group
  return isSameLog && old.committed && old.index > head.index ? `it has newer data than ${head.from}` : undefined
}
