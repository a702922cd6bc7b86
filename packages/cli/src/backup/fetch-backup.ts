// Streams the groups of a backup plan from their replicas into a file. Compression and encryption happen in this
// process, where no client waits for the CPU.
import { existsSync, readdirSync } from 'node:fs'
import { setPriority } from 'node:os'
import type { IncomingMessage } from 'node:http'
import type { BackupHead, GroupName } from '@coppice/protocol'
import { BackupError, encodeBackupFile, packBackup, type BackupTaker } from '@coppice/replica/server'
import { encrypterFor, type BackupTarget } from '@coppice/server/internal/backup'
import { endProgress, ExitError, EXIT, messageOf, showProgress } from '@coppice/server/internal/base'
import { httpWayTo, openHttp, textOf } from '../base/ask-http.js'
import { note } from '../base/output.js'
import type { Settings } from '../base/settings.js'
import type { BackupPlan } from './plan-backup.js'

/**
 * The command gives up on a replica that sends nothing for this long. A healthy replica can be silent for a few seconds
 * at first, while it waits for its log to commit.
 */
const SILENCE_MS = 30_000
/**
 * The scheduling priority of this process. It is low enough to yield to servers on the same host, and high enough for
 * the backup to finish while they run.
 */
const PRIORITY = 10
const THREADS_DIR = '/proc/self/task'

export interface Fetched {
  /** One header per group, in the order of the file. */
  readonly heads: readonly BackupHead[]
  readonly bytes: number
}

/**
 * Thrown when a replica fails after part of its group's data has been written to the backup file. The file must then be
 * written again from the start.
 */
class Interrupted extends ExitError {}

/** `targetFor` receives the header of the first group, because the name of a scheduled file depends on it. */
export async function fetchBackup(
  settings: Settings,
  { manifest, sources }: BackupPlan,
  targetFor: (first: BackupHead) => BackupTarget,
  signal: AbortSignal,
): Promise<Fetched> {
  lowerPriority()
  const encrypt = settings.encryptTo === undefined ? undefined : await encrypterFor(settings.encryptTo)
  for (;;) {
    const heads: BackupHead[] = []
    let bytes = 0
    // Closes the connection to the replica if the target fails.
    const attempt = new AbortController()
    const either = AbortSignal.any([signal, attempt.signal])
    const plain = encodeBackupFile(manifest, (group) => {
      const source = sources.get(group)!
      return { settings: source.settings, bytes: readGroup(settings, group, source.addresses, heads, either) }
    })
    const start: Uint8Array[] = []
    async function* whole(): AsyncGenerator<Uint8Array, void, void> {
      yield* start
      yield* plain
    }
    async function* counted(): AsyncGenerator<Uint8Array, void, void> {
      for await (const part of encrypt?.(whole()) ?? whole()) {
        bytes += part.length
        yield part
      }
    }
    let target: BackupTarget | undefined
    try {
      while (heads.length === 0) start.push((await plain.next()).value as Uint8Array)
      target = targetFor(heads[0]!)
      await target.write(counted(), signal)
      return { heads, bytes }
    } catch (error) {
      // Check the signal first, because an interruption by the user causes the same error as a failed replica.
      signal.throwIfAborted()
      const hasReplicas = [...sources.values()].every(({ addresses }) => addresses.length > 0)
      if (!(error instanceof Interrupted && target?.canRepeat !== false && hasReplicas)) throw error
      note(`${error.message}; trying the next replica`)
    } finally {
      attempt.abort()
      endProgress()
    }
  }
}

/**
 * Streams one group's data from the first replica in `addresses` that responds. Removes each replica that fails from
 * `addresses`, and appends the group's header to `heads`.
 */
async function* readGroup(
  settings: Settings,
  group: GroupName,
  addresses: string[],
  heads: BackupHead[],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, void> {
  const response = await openFirst({ ...settings, group }, addresses, signal)
  const onHead: BackupTaker = (head) => {
    // A replica of a release that hosts only one group sends that group, even if another was requested.
    if (head.group !== group)
      throw new ExitError(
        EXIT.error,
        `the replica returned group ${head.group}, not ${group}; select the group with --group`,
      )
    heads.push(head)
    return { progress: (phrase) => showProgress(`backing up group ${group}: ${phrase}`) }
  }
  try {
    yield* packBackup(response as AsyncIterable<Uint8Array>, onHead)
  } catch (error) {
    throw new Interrupted(EXIT.error, `${addresses.shift()}: ${reasonOf(error)}`)
  }
}

async function openFirst(settings: Settings, addresses: string[], signal: AbortSignal): Promise<IncomingMessage> {
  const way = await httpWayTo(settings)
  const problems: string[] = []
  let exitCode: number = EXIT.error
  for (; addresses.length > 0; addresses.shift()) {
    try {
      const response = await openHttp(addresses[0]!, '/backup', way, signal)
      const silence = new ExitError(EXIT.error, `the replica has sent nothing for ${SILENCE_MS / 1_000} s`)
      // Do not time out while received data is still unread: in that case the backup's destination is slow, not the
      // replica.
      response.setTimeout(SILENCE_MS, () => response.readableLength === 0 && response.destroy(silence))
      if (response.statusCode === 200) return response
      if (response.statusCode === 401 || response.statusCode === 403) exitCode = EXIT.auth
      problems.push(`${addresses[0]}: ${(await textOf(response)).trim()}`)
    } catch (error) {
      signal.throwIfAborted()
      problems.push(`${addresses[0]}: ${reasonOf(error)}`)
    }
  }
  throw new ExitError(exitCode, `group ${settings.group}: ${problems.join('; ')}`)
}

function reasonOf(error: unknown): string {
  if (error instanceof BackupError) return `the data that it sent ${error.message}`
  if ((error as NodeJS.ErrnoException).code === 'ECONNRESET')
    return 'the connection ended before the backup was complete'
  return messageOf(error)
}

function lowerPriority(): void {
  try {
    // On Linux each thread has its own priority, and the thread pool does the compression.
    for (const id of existsSync(THREADS_DIR) ? readdirSync(THREADS_DIR) : [0]) setPriority(Number(id), PRIORITY)
  } catch {
    // The process already has a lower priority, or the platform does not allow the change.
  }
}
