// A replica's scheduled backups of its cluster. Each one is taken by a short-lived child process with a low priority,
// so compression and encryption never block the replica.
import type { BackupStatus } from '@coppice/monitoring'
import { clusterNameOf, DEFAULT_GROUP, type ClusterId, type NodeId } from '@coppice/protocol'
import { EXIT, exitCodeOf, messageOf } from '../../base/exit.ts'
import { serverNote } from '../../base/server-note.ts'
import type { Placement } from '../../start/placement.ts'
import { checkLocation, isS3 } from '../storage/backup-file.ts'
import { BackupProcess } from './backup-process.ts'
import { folderOf, lastWritten, unrelatedClusters, type ScheduledFile } from '../storage/catalog.ts'
import { encrypterFor } from '../storage/encryption.ts'
import { holdAfterRelocation } from './relocated-schedule.ts'
import { Schedule } from './schedule.ts'

/** Where a replica writes backup files of its cluster, how often, and how many it keeps. */
export interface BackupOptions {
  /** A directory or an `s3://BUCKET/PREFIX` URL. The files are written below it, under the replica's id. */
  readonly dir: string
  /** The interval between two backups, in milliseconds. */
  readonly everyMs: number
  /** The number of newest files to keep. */
  readonly keep: number
  /** The age public keys for which the files are encrypted. Encrypted files include the key of the cluster's CA. */
  readonly encryptTo?: readonly string[] | undefined
  /** Includes the key of the CA in files that are not encrypted. */
  readonly plaintextCaKey?: boolean | undefined
  /** The file that runs the coppice command (`bin/coppice.js`), which takes each backup in a child process. */
  readonly commandFile: string
}

/**
 * A new cluster has no data to back up until its first epoch. For this long after the replica has started, missing data
 * does not count as a failure.
 */
const FORMATION_MS = 60_000

/** The replica that takes the scheduled backups. */
interface Owner {
  readonly id: NodeId
  readonly dataDir: string
  readonly group: string
}

export class OwnBackups {
  status: BackupStatus
  readonly #owner: Owner
  readonly #options: BackupOptions
  readonly #process = new BackupProcess()

  private constructor(owner: Owner, options: BackupOptions, isPlaintextInS3: boolean) {
    this.#owner = owner
    this.#options = options
    this.status = {
      everyMs: options.everyMs,
      isPlaintextInS3,
      sinceMs: Date.now(),
      failing: false,
      failures: 0,
    }
  }

  /** Throws a usage error for options with which no backup could ever succeed. */
  static async open(owner: Owner, options: BackupOptions): Promise<OwnBackups> {
    await checkLocation(options.dir)
    if (options.encryptTo !== undefined) await encrypterFor(options.encryptTo)
    return new OwnBackups(owner, options, await goesToS3AsPlaintext(options))
  }

  /**
   * Runs until the replica has stopped. `clusterAtStart` is '' for a new replica. `configServers` returns the addresses
   * that are known at the moment.
   */
  async run(
    { address, stopped }: { readonly address: string; readonly stopped: Promise<unknown> },
    clusterAtStart: ClusterId,
    configServers: () => readonly string[],
    placement: Placement,
  ): Promise<void> {
    const ended = new AbortController()
    void stopped.then(() => ended.abort())
    const { dir: location, everyMs, keep } = this.#options
    const isNew = clusterAtStart === ''
    await new Schedule({
      ...{ location, folder: this.#owner.id, group: this.#owner.group, everyMs, keep },
      cluster: () => Promise.resolve(isNew ? undefined : clusterAtStart),
      holdMs: (files) =>
        holdAfterRelocation(placement, lastWritten(files, this.#owner.id, clusterAtStart), this.#options),
      takeBackup: async (dir, sequence) => {
        const startedAtMs = Date.now()
        const cluster = await this.#take([dir, '--sequence', String(sequence)], address, configServers(), ended.signal)
        this.status = { ...this.status, lastSuccessAtMs: startedAtMs, failing: false }
        return cluster
      },
      onFailure: (error) => {
        const isForming = exitCodeOf(error) === EXIT.noQuorum && Date.now() < this.status.sinceMs + FORMATION_MS
        if (!isForming) this.#onFailure(messageOf(error))
      },
      onWarning: (message) => serverNote(`${this.#owner.id} has taken its scheduled backup, but ${message}`),
      onListed: (files, cluster) => this.#onListed(files, cluster, isNew),
    }).run(ended.signal)
  }

  #onListed(files: readonly ScheduledFile[], cluster: ClusterId, isNew: boolean): void {
    const { id } = this.#owner
    const location = this.#options.dir
    const clusters = unrelatedClusters(files, cluster)
    // The encrypted files of releases up to 0.3.0 do not show their cluster. But a cluster never reuses a replica's id,
    // so what a new replica finds in its own folder is from another cluster, unless this one was rebuilt from it.
    const hasInherited = files.some((file) => file.content === undefined && folderOf(file) === id)
    if (isNew && hasInherited && clusterNameOf(cluster) === cluster) clusters.push('unknown')
    if (clusters.length > 0 && this.status.foreign === undefined)
      serverNote(
        `${location} holds backups of another cluster (${clusters.join(', ')}). If this cluster was meant to have that data, restore it; see "coppice doctor"`,
      )
    const last = lastWritten(files, id, cluster)?.atMs
    const lastSuccessAtMs = this.status.lastSuccessAtMs ?? (last !== undefined && last <= Date.now() ? last : undefined)
    this.status = { ...this.status, lastSuccessAtMs, foreign: clusters.length > 0 ? { location, clusters } : undefined }
  }

  #onFailure(message: string): void {
    const { failing, failures, lastError } = this.status
    if (!failing || message !== lastError) serverNote(`the scheduled backup of ${this.#owner.id} failed: ${message}`)
    const failure = { failing: true, failures: failures + 1, lastFailureAtMs: Date.now(), lastError: message }
    this.status = { ...this.status, ...failure }
  }

  #take(
    target: readonly string[],
    address: string,
    configServers: readonly string[],
    signal: AbortSignal,
  ): Promise<ClusterId> {
    const { dataDir, group } = this.#owner
    const { commandFile, encryptTo, plaintextCaKey } = this.#options
    const args = [
      ...[commandFile, 'backup', ...target, '--prefer', address, '--config', configServers.join(), '--data', dataDir],
      // A replica that was started for another group backs up that group alone.
      ...(group === DEFAULT_GROUP ? [] : ['--group', group]),
      ...(encryptTo === undefined ? [] : ['--encrypt-to', encryptTo.join()]),
      ...(plaintextCaKey === true ? ['--plaintext-ca-key'] : []),
    ]
    return this.#process.run(args, signal)
  }
}

async function goesToS3AsPlaintext({ dir, encryptTo }: BackupOptions): Promise<boolean> {
  if (!isS3(dir) || encryptTo !== undefined) return false
  const { S3Location } = await import('../storage/s3.ts')
  return !(await S3Location.open(dir)).isEncrypted
}
