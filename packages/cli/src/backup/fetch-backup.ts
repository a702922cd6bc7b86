// Brings a backup from a replica, and makes it smaller on the way: here, where nobody waits for the
// processor.
import { setPriority } from 'node:os'
import type { BackupHead } from '@coppice/protocol'
import { NotWritten, type BackupTarget } from '@coppice/server/internal/backup'
import { CliError, EXIT, messageOf } from '@coppice/server/internal/base'
import { httpWayTo, openHttp, textOf } from '../base/ask-http.js'
import { note } from '../base/output.js'
import type { Settings } from '../base/settings.js'
import { replicasToAsk } from './find-replica.js'

/** A replica that says nothing for so long is given up; it waits itself until all is committed. */
const SILENCE_MS = 30_000
/** Nice, and still done in time where others take all that a processor gives. */
const PRIORITY = 10

export interface Fetched {
  readonly head: BackupHead
  readonly bytes: number
}

/** `from`: the address of the replica; undefined: the best one. */
export async function fetchBackup(
  settings: Settings,
  from: string | undefined,
  target: BackupTarget,
  signal: AbortSignal,
): Promise<Fetched> {
  bePatient()
  const addresses = from === undefined ? (await replicasToAsk(settings)).map(({ address }) => address) : [from]
  const problems: string[] = []
  let exitCode: number = EXIT.error
  for (const [i, address] of addresses.entries()) {
    const fetching = new Fetching()
    try {
      return await fetching.run(settings, address, target, signal)
    } catch (error) {
      // What was cut off by it looks like a replica that went away.
      signal.throwIfAborted()
      if (error instanceof NotWritten) throw error
      if (error instanceof CliError) exitCode = error.exitCode
      problems.push(`${address}: ${messageOf(error)}`)
      if (fetching.begun && !target.canRepeat) break
      if (fetching.begun && i + 1 < addresses.length) note(`${problems.at(-1)!}; the next replica is asked`)
    }
  }
  throw new CliError(exitCode, problems.join('; '))
}

class Fetching {
  begun = false

  async run(settings: Settings, address: string, target: BackupTarget, signal: AbortSignal): Promise<Fetched> {
    const { BackupError, packBackup } = await import('@coppice/replica/server')
    const response = await openHttp(address, '/backup', await httpWayTo(settings), signal)
    const silence = new CliError(EXIT.error, `it says nothing for ${SILENCE_MS / 1_000} s`)
    // What is here and was not taken yet waits for whoever writes it.
    response.setTimeout(SILENCE_MS, () => response.readableLength === 0 && response.destroy(silence))
    if (response.statusCode !== 200) {
      const said = (await textOf(response)).trim()
      const refused = response.statusCode === 401 || response.statusCode === 403
      throw new CliError(refused ? EXIT.auth : EXIT.error, said)
    }
    this.begun = true
    let head: BackupHead | undefined
    let bytes = 0
    const onHead = (found: BackupHead): object => {
      // A version that hosts one group gives that one, whichever is asked for.
      if (found.group !== settings.group)
        throw new CliError(EXIT.error, `it gives group ${found.group}, not ${settings.group}; name one with --group`)
      head = found
      return {}
    }
    const parts = async function* (): AsyncGenerator<Uint8Array, void, void> {
      for await (const part of packBackup(response as AsyncIterable<Uint8Array>, onHead)) {
        bytes += part.length
        yield part
      }
    }
    await target.write(parts(), signal).catch((error: unknown) => {
      if (error instanceof BackupError) throw new CliError(EXIT.error, `what it sent ${error.message}`)
      if ((error as NodeJS.ErrnoException).code === 'ECONNRESET')
        throw new CliError(EXIT.error, 'it went away before all was there')
      throw error
    })
    return { head: head!, bytes }
  }
}

/** Callers of a server on the same machine go first. */
function bePatient(): void {
  try {
    setPriority(PRIORITY)
  } catch {
    // Not everywhere may a process be nice.
  }
}
