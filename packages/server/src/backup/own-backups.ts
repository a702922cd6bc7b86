// A replica's scheduled backups of its cluster. Each one is taken by a short-lived child process with a low priority,
// so compression and encryption never block the replica.
import { execFile } from 'node:child_process'
import type { BackupStatus } from '@coppice/lookout'
import { DEFAULT_GROUP, type NodeId } from '@coppice/protocol'
import { ExitError, EXIT, exitCodeOf, messageOf } from '../base/exit.js'
import { note } from '../base/note.js'
import { checkLocation, pathBelow } from './backup-file.js'
import { encrypterFor } from './encryption.js'
import { backupsIn, runSchedule, type Schedule } from './schedule.js'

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
  readonly #schedule: Schedule

  private constructor(owner: Owner, options: BackupOptions) {
    const { dir, everyMs, keep } = options
    this.#owner = owner
    this.#options = options
    this.#schedule = { dir: pathBelow(dir, owner.id), group: owner.group, everyMs, keep }
    this.status = { everyMs, sinceMs: Date.now(), failing: false, failures: 0 }
  }

  /** Throws a usage error for options with which no backup could ever succeed. */
  static async open(owner: Owner, options: BackupOptions): Promise<OwnBackups> {
    await checkLocation(options.dir)
    if (options.encryptTo !== undefined) await encrypterFor(options.encryptTo)
    return new OwnBackups(owner, options)
  }

  /** Runs until the replica has stopped. `configServers` returns the addresses that are known at the moment. */
  async run(
    { address, stopped }: { readonly address: string; readonly stopped: Promise<unknown> },
    configServers: () => readonly string[],
  ): Promise<void> {
    const ended = new AbortController()
    void stopped.then(() => ended.abort())
    const takeBackup = async (path: string): Promise<void> => {
      const startedAtMs = Date.now()
      await this.#take(path, address, configServers(), ended.signal)
      this.status = { ...this.status, lastSuccessAtMs: startedAtMs, failing: false }
    }
    const onFailure = (error: unknown): void => {
      const isForming = exitCodeOf(error) === EXIT.noQuorum && Date.now() < this.status.sinceMs + FORMATION_MS
      if (!isForming) this.#onFailure(messageOf(error))
    }
    await this.#findLastSuccess().catch(onFailure)
    await runSchedule(this.#schedule, takeBackup, onFailure, ended.signal)
  }

  async #findLastSuccess(): Promise<void> {
    const newest = (await backupsIn(this.#schedule)).at(-1)
    if (newest !== undefined) this.status = { ...this.status, lastSuccessAtMs: newest.atMs }
  }

  #onFailure(message: string): void {
    const { failing, failures, lastError } = this.status
    if (!failing || message !== lastError) note(`the scheduled backup of ${this.#owner.id} failed: ${message}`)
    const failure = { failing: true, failures: failures + 1, lastFailureAtMs: Date.now(), lastError: message }
    this.status = { ...this.status, ...failure }
  }

  #take(path: string, address: string, configServers: readonly string[], signal: AbortSignal): Promise<void> {
    const { dataDir, group } = this.#owner
    const { commandFile, encryptTo, plaintextCaKey } = this.#options
    const args = [
      ...[commandFile, 'backup', path, '--prefer', address, '--config', configServers.join(), '--data', dataDir],
      ...['--output', 'table'],
      // A replica that was started for another group backs up that group alone.
      ...(group === DEFAULT_GROUP ? [] : ['--group', group]),
      ...(encryptTo === undefined ? [] : ['--encrypt-to', encryptTo.join()]),
      ...(plaintextCaKey === true ? ['--plaintext-ca-key'] : []),
    ]
    // The child authenticates with the replica's certificate, even if the environment is set up for an application.
    const env = { ...process.env, COPPICE_URL: '', COPPICE_TOKEN: '', COPPICE_TOKEN_FILE: '', COPPICE_GROUP: '' }
    return new Promise((resolve, reject) => {
      execFile(process.execPath, args, { signal, env }, (error, _stdout, stderr) => {
        if (error === null) return resolve()
        if (typeof error.code !== 'number' || stderr === '') return reject(error)
        reject(new ExitError(error.code, stderr.trim().replace(/^error: /m, '')))
      })
    })
  }
}
