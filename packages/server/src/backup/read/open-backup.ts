// Opens one backup file: local or in S3, encrypted or not. Errors name the file.
import type { BackupHead, BackupManifest } from '@coppice/protocol'
import { BackupError, openBackupFile, type GroupSection } from '@coppice/replica/server'
import { ExitError, EXIT } from '../../base/exit.ts'
import { backupAt, PIPE } from '../storage/backup-file.ts'
import { decrypted, IdentityError } from '../storage/encryption.ts'

/** The operator's settings for reading backups. */
export interface ReadSettings {
  readonly group: string
  /** Returns the private keys of encrypted files. Undefined if the operator has given none. */
  readonly readIdentity: (() => string) | undefined
  /** The history to take from a location that holds several. */
  readonly backupCluster?: string | undefined
}

export interface OpenedBackup {
  /** The path of the file that was opened. */
  readonly path: string
  /** Undefined for a file of format 1. */
  readonly manifest: BackupManifest | undefined
  /** The header of the first group. */
  readonly head: BackupHead
  readonly groups: AsyncIterable<GroupSection>
  close(): Promise<unknown>
}

const nameOf = (path: string): string => (path === PIPE ? 'stdin' : path)

/** Turns a BackupError into exit code 4, with the name of the file. Other errors are returned as they are. */
export function withFileName(error: unknown, path: string): unknown {
  return error instanceof BackupError ? new ExitError(EXIT.conditionNotMet, `${nameOf(path)} ${error.message}`) : error
}

/** Whether an error of `withBackup` means that the file is damaged, rather than unreachable or encrypted for others. */
export function isDamage(error: unknown): error is ExitError {
  return error instanceof ExitError && !(error instanceof IdentityError) && error.exitCode === EXIT.conditionNotMet
}

/** Runs `work` with the file open. */
export async function withBackup<T>(
  settings: ReadSettings,
  path: string,
  work: (file: OpenedBackup) => T | Promise<T>,
): Promise<T> {
  const file = await openBackup(settings, path)
  try {
    return await work(file)
  } catch (error) {
    throw withFileName(error, path)
  } finally {
    await file.close()
  }
}

/** Reads the file up to the header of its first group. The caller closes it. */
export async function openBackup(settings: ReadSettings, path: string): Promise<OpenedBackup> {
  const bytes = decrypted(backupAt(path), nameOf(path), settings.readIdentity?.())[Symbol.asyncIterator]()
  const close = async (): Promise<unknown> => bytes.return?.()
  try {
    const { manifest, groups } = await openBackupFile({ [Symbol.asyncIterator]: () => bytes })
    const sections = groups[Symbol.asyncIterator]()
    // Every file has at least one group.
    const first = (await sections.next()).value as GroupSection
    async function* all(): AsyncGenerator<GroupSection, void, void> {
      yield first
      yield* { [Symbol.asyncIterator]: () => sections }
    }
    return { path, manifest, head: first.head, groups: all(), close }
  } catch (error) {
    await close()
    throw withFileName(error, path)
  }
}
