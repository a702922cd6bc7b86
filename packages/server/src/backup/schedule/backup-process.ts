// Runs `coppice backup` in a child process, and reads its result.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { holdingTimers } from '@coppice/runtime/internal/helpers'
import { within, type ClusterId } from '@coppice/protocol'
import { ExitError, EXIT } from '../../base/exit.ts'
import { parseResult, RESULT_FD, WANTS_RESULT } from '../../base/result-channel.ts'
import { LostValuesError } from '../read/missing-keys.ts'

/** The end of a crashed child's stderr that is kept for the error message. */
const CRASH_OUTPUT_CHARS = 2_000
const FIRST_LIMIT_MS = 3_600_000
const MAX_LIMIT_MS = 64 * FIRST_LIMIT_MS

export class BackupProcess {
  /** The limit doubles whenever it has cut a backup off, so that a backup that is merely slow succeeds in the end. */
  #limitMs: number

  constructor(limitMs = FIRST_LIMIT_MS) {
    this.#limitMs = limitMs
  }

  /** `args` are the arguments of Node.js. Resolves with the id of the cluster that was backed up. */
  async run(args: readonly string[], signal: AbortSignal): Promise<ClusterId> {
    // The child authenticates with the replica's certificate, even if the environment is set up for an application.
    const env = { ...process.env, COPPICE_URL: '', COPPICE_TOKEN: '', COPPICE_TOKEN_FILE: '', COPPICE_GROUP: '' }
    const child = spawn(process.execPath, args, {
      signal,
      env: { ...env, [WANTS_RESULT]: '1' },
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    })
    let [errorTail, result] = ['', '']
    child.once('spawn', () => {
      const channel = child.stdio[RESULT_FD] as Readable
      channel.setEncoding('utf8').on('data', (data) => (result += data))
      child.stderr!.on('data', (data) => (errorTail = `${errorTail}${data}`.slice(-CRASH_OUTPUT_CHARS)))
    })
    const ending = await within(holdingTimers, this.#limitMs, once(child, 'close'))
    // The end is not awaited, because even a killed process may hang in a file system.
    if (ending === undefined) child.kill('SIGKILL')
    const { cluster, failure } = parseResult(result)
    if (cluster !== undefined && failure !== undefined) throw new LostValuesError(cluster, failure)
    if (cluster !== undefined) return cluster
    if (ending === undefined) {
      const minutes = Math.round(this.#limitMs / 60_000)
      this.#limitMs = Math.min(2 * this.#limitMs, MAX_LIMIT_MS)
      throw new ExitError(EXIT.error, `the backup did not finish within ${minutes} minutes, and was stopped`)
    }
    const [code, killedBy] = ending as [number | null, string | null]
    const crash = `the backup process ended with ${killedBy ?? `exit code ${code}`}. ${errorTail}`.trim()
    throw new ExitError(code || EXIT.error, failure ?? crash)
  }
}
