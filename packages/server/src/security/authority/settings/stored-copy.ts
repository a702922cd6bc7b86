// A server's copy of a setting that all servers share. It is a JSON file in the folder `tls` of the data directory.
import { join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { readSecret, replaceSecret, StartupError } from '@coppice/runtime/server'
import type * as z from 'zod'

/** Returns undefined if the server has no copy. */
export function readCopy<T>(dataDir: string, name: string, schema: z.ZodType<T>): T | undefined {
  const file = join(dataDir, 'tls', name)
  const text = readSecret(file)
  try {
    return text === undefined ? undefined : schema.parse(JSON.parse(text))
  } catch {
    throw new StartupError(
      'CREDENTIALS_UNUSABLE',
      `${file} is damaged: delete it, and the server copies it from the config servers at its start`,
    )
  }
}

/** Writes only a change, because a restart must work on a full disk. */
export function updateCopy(dataDir: string, name: string, before: unknown, after: unknown): void {
  const text = JSON.stringify(after)
  if (text === JSON.stringify(before)) return
  makeDirectory(join(dataDir, 'tls'))
  replaceSecret(join(dataDir, 'tls', name), `${text}\n`)
}
