// The log of a workspace's recent saves. A save is one line, which is appended and flushed once, so after a crash it
// exists whole or not at all.
//
//   coppice-copies-log-1
//   SHA-256 of the JSON · space · JSON of [name, content or null][]      one line for each save
import { createHash } from 'node:crypto'
import { open, rm, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { explainNoSpace, syncDirectory } from '@coppice/runtime/internal/files'

export type Records = ReadonlyMap<string, string | undefined>

const HEAD = 'coppice-copies-log-1\n'

export const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex')

export const parseRecords = (json: string): Records =>
  new Map((JSON.parse(json) as [string, string | null][]).map(([name, text]) => [name, text ?? undefined]))

/**
 * Returns the records that the saves in a log have written, or undefined if the log is damaged. A crash can leave the
 * last save incomplete. That save was never acknowledged, and is ignored.
 */
export function recordsIn(log: string): Records | undefined {
  const [head, ...lines] = log.split('\n')
  const saves = lines.map((line) => {
    const json = line.slice(line.indexOf(' ') + 1)
    return line.startsWith(`${hashOf(json)} `) ? parseRecords(json) : undefined
  })
  const whole = saves.slice(0, saves.findLastIndex((save) => save !== undefined) + 1)
  if (whole.includes(undefined) || (whole.length > 0 && `${head}\n` !== HEAD)) return undefined
  return new Map(whole.flatMap((save) => [...save!]))
}

export class SaveLog {
  /** The length of the durable saves. A save that has failed is overwritten by the next one. */
  bytes = 0
  readonly #path: string
  #file: FileHandle | undefined

  constructor(path: string) {
    this.#path = path
  }

  async append(records: Records): Promise<void> {
    const json = JSON.stringify([...records])
    const line = Buffer.from(`${this.bytes === 0 ? HEAD : ''}${hashOf(json)} ${json}\n`)
    try {
      const file = (this.#file ??= await open(this.#path, 'w'))
      for (let at = 0; at < line.length;)
        at += (await file.write(line, at, line.length - at, this.bytes + at)).bytesWritten
      await file.datasync()
      if (this.bytes === 0) await syncDirectory(dirname(this.#path))
    } catch (error) {
      throw explainNoSpace(this.#path, error)
    }
    this.bytes += line.length
  }

  async close(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    await file?.close()
  }

  /** Removes the log, once its records are durable elsewhere. */
  async remove(): Promise<void> {
    await this.close()
    this.bytes = 0
    await rm(this.#path, { force: true })
  }
}
