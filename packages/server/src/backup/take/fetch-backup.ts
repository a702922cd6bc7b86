// Streams the groups of a backup plan from their replicas into a file. Compression and encryption happen in this
// process, where no client waits for the CPU.
import { existsSync, readdirSync } from 'node:fs'
import { setPriority } from 'node:os'
import type { IncomingMessage } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BackupHead, GroupName } from '@coppice/protocol'
import { BackupError, encodeBackupFile, packBackup, type BackupTaker } from '@coppice/replica/server'
import { textOf } from '@coppice/runtime'
import { tuneCollectorForStreaming } from '@coppice/runtime/server'
import { openRoute } from '../../base/ask-http.ts'
import { ExitError, EXIT, messageOf } from '../../base/exit.ts'
import { endProgress, showProgress, note } from '../../base/note.ts'
import type { Operator } from '../../base/operator.ts'
import { describeDroppedHistory, missingInFile, type MissingItem } from '../read/missing-keys.ts'
import type { BackupTarget } from '../storage/backup-file.ts'
import { encrypterFor } from '../storage/encryption.ts'
import type { BackupPlan, GroupSource } from './plan-backup.ts'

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
/** A replica that has found damage takes a new snapshot, which needs no value that has been overwritten since the last. */
const NEW_SNAPSHOT_MS = 2_000

export interface Fetched {
  /** One header per group, in the order of the file. */
  readonly heads: readonly BackupHead[]
  readonly bytes: number
  readonly lost: readonly MissingItem[]
}

/**
 * Thrown when a replica fails after part of its group's data has been written to the backup file. The file must then be
 * written again from the start.
 */
class Interrupted extends ExitError {}

/**
 * A group may lack values only after each of its replicas has been tried, or if the target cannot begin again. `targetFor`
 * receives the facts on which the name of a scheduled file depends. `check` runs before the first and after the last byte;
 * if it throws, no file appears.
 */
export async function fetchBackup(
  operator: Operator,
  { manifest, sources, encryptTo }: BackupPlan,
  targetFor: (first: BackupHead, mayLackValues: boolean) => BackupTarget,
  check: (fetched: Fetched) => void,
  isPipe: boolean,
  signal: AbortSignal,
): Promise<Fetched> {
  lowerPriority()
  tuneCollectorForStreaming()
  const encrypt = encryptTo === undefined ? undefined : await encrypterFor(encryptTo)
  /** The replicas of each group that were passed over because they lack values. */
  const lacking = new Map(manifest.groups.map((group) => [group, [] as string[]]))
  const mayLackValues = new Set<GroupName>()
  for (;;) {
    const lost: MissingItem[] = []
    let target: BackupTarget | undefined
    const heads: BackupHead[] = []
    let bytes = 0
    // Closes the connection to the replica if the target fails.
    const attempt = new AbortController()
    const either = AbortSignal.any([signal, attempt.signal])
    const hasHistory = sources.values().every(({ withoutHistory }) => withoutHistory !== true)
    const facts = { hasHistory, ...(!isPipe && mayLackValues.size === 0 && { hasAllValues: true }) }
    const plain = encodeBackupFile({ ...manifest, ...facts }, (group) => {
      const source = sources.get(group)!
      const onLost = (items: readonly MissingItem[]): void => {
        if (mayLackValues.has(group) || target?.canRepeat === false) return void lost.push(...items)
        lacking.get(group)!.push(source.addresses[0]!)
        throw new ExitError(EXIT.error, 'a value is damaged, and no other server has supplied it')
      }
      return { settings: source.settings, bytes: readGroup(operator, group, source, heads, onLost, either) }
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
      check({ heads, bytes, lost })
    }
    try {
      while (heads.length === 0) start.push((await plain.next()).value as Uint8Array)
      check({ heads, bytes, lost })
      target = targetFor(heads[0]!, mayLackValues.size > 0)
      await target.write(counted(), signal)
      return { heads, bytes, lost }
    } catch (error) {
      // Check the signal first, because an interruption by the user causes the same error as a failed replica.
      signal.throwIfAborted()
      const [exhausted, source] = [...sources].find(([, { addresses }]) => addresses.length === 0) ?? []
      if (target?.canRepeat === false) throw error
      if (exhausted === undefined) {
        if (!(error instanceof Interrupted)) throw error
        note(`${error.message}; trying the next replica`)
        continue
      }
      if (lacking.get(exhausted)!.length === 0) throw error
      source!.addresses.push(...lacking.get(exhausted)!.splice(0))
      mayLackValues.add(exhausted)
      note(`${messageOf(error)}; saving all that is intact`)
      await sleep(NEW_SNAPSHOT_MS, undefined, { signal })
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
  operator: Operator,
  group: GroupName,
  source: GroupSource,
  heads: BackupHead[],
  onLost: (items: readonly MissingItem[]) => void,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, void> {
  const response = await openFirst(operator.inGroup(group), source, signal)
  const onHead: BackupTaker = (head) => {
    // A replica of a release that hosts only one group sends that group, even if another was requested.
    if (head.group !== group)
      throw new ExitError(
        EXIT.error,
        `the replica returned group ${head.group}, not ${group}; select the group with --group`,
      )
    heads.push(head)
    return {
      lostValues: (lost) => onLost(missingInFile(group, lost)),
      progress: (phrase) => showProgress(`backing up group ${group}: ${phrase}`),
    }
  }
  try {
    yield* packBackup(response as AsyncIterable<Uint8Array>, onHead)
    if (response.trailers['coppice-history'] === 'damaged') note(describeDroppedHistory(group))
  } catch (error) {
    throw new Interrupted(EXIT.error, `${source.addresses.shift()}: ${reasonOf(error)}`)
  }
}

async function openFirst(
  operator: Operator,
  { addresses, withoutHistory }: GroupSource,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const way = await operator.httpWay()
  const problems: string[] = []
  let exitCode: number = EXIT.error
  for (; addresses.length > 0; addresses.shift()) {
    try {
      const response = await openRoute(
        addresses[0]!,
        `/backup?lost=list${withoutHistory ? '&history=none' : ''}`,
        way,
        signal,
      )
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
  throw new ExitError(exitCode, `group ${operator.group}: ${problems.join('; ')}`)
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
