// Backups that a replica makes of itself. A process of its own takes each one, which is nice to everybody
// else and gone afterwards.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import type { Millis, NodeId } from '@coppice/protocol'
import { CliError, EXIT, messageOf } from '../base/exit.js'
import { note } from '../base/note.js'
import { backupsIn, runSchedule, type Schedule } from './schedule.js'

/** Where a replica writes backup files of itself, how often, and how many it keeps. */
export interface BackupOptions {
  /** The files are written to the subdirectory that has the replica's id as its name. */
  readonly dir: string
  /** The interval between two backups, in milliseconds. */
  readonly everyMs: number
  /** The number of newest files to keep. */
  readonly keep: number
  /** The file that runs the coppice command (`bin/coppice.js`), which takes each backup in a child process. */
  readonly commandFile: string
}

export class OwnBackups {
  readonly #id: NodeId
  readonly #data: string
  readonly #commandFile: string
  readonly #schedule: Schedule
  /** When the newest one was begun, whichever process made it; ms since 1970. */
  newestAtMs: Millis | undefined

  constructor(id: NodeId, data: string, group: string, { dir, everyMs, keep, commandFile }: BackupOptions) {
    this.#commandFile = commandFile
    this.#id = id
    this.#data = data
    this.#schedule = { dir: join(dir, id), group, everyMs, keep }
  }

  /** Goes on until the server has stopped. */
  async run({ address, stopped }: { readonly address: string; readonly stopped: Promise<unknown> }): Promise<void> {
    const ended = new AbortController()
    void stopped.then(() => ended.abort())
    let said = ''
    const back = async (path: string): Promise<void> => {
      await this.#take(address, path, ended.signal)
      await this.#look()
      said = ''
    }
    // What goes on, as in a spare, is told once.
    const onFailure = (error: unknown): void => {
      const words = messageOf(error)
      if (words !== said) note(`no backup of ${this.#id}: ${words}`)
      said = words
    }
    await this.#look().catch(onFailure)
    await runSchedule(this.#schedule, back, onFailure, ended.signal)
  }

  async #look(): Promise<void> {
    this.newestAtMs = (await backupsIn(this.#schedule)).at(-1)?.atMs
  }

  #take(address: string, path: string, signal: AbortSignal): Promise<void> {
    const where = ['--from', address, '--data', this.#data, '--group', this.#schedule.group]
    return new Promise((resolve, reject) => {
      execFile(process.execPath, [this.#commandFile, 'backup', path, ...where], { signal }, (error, _out, said) => {
        if (error === null) resolve()
        else reject(said === '' ? error : new CliError(EXIT.error, said.trim().replace(/^error: /, '')))
      })
    })
  }
}
