// The JSON files in which the command records servers. They are replaced atomically and validated when read.
import { readFileSync } from 'node:fs'
import { replaceFile } from '@coppice/runtime/internal/files'
import * as z from 'zod'
import { $ZodError } from 'zod/v4/core'
import { ExitError, EXIT } from './exit.ts'

/** Returns undefined if the file does not exist. Throws if it is invalid. */
export function readStateFile<T extends z.ZodType>(path: string, schema: T): z.infer<T> | undefined {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // Only a missing file means that there is no cluster. Any other error is reported, because the file may exist.
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    const advice = code === 'EACCES' ? `. Run the command as the servers' user, as in "sudo -u coppice coppice …"` : ''
    throw new ExitError(EXIT.error, `${path} cannot be read: ${message}${advice}`)
  }
  try {
    return schema.parse(JSON.parse(text))
  } catch (error) {
    const why = error instanceof $ZodError ? z.prettifyError(error) : (error as Error).message
    throw new ExitError(EXIT.error, `${path} is damaged: ${why}`)
  }
}

/** Replaces the file atomically, so that no reader sees a partial file, or an empty one after a power failure. */
export function writeStateFile(path: string, value: unknown): void {
  replaceFile(path, `${JSON.stringify(value, undefined, 2)}\n`)
}
