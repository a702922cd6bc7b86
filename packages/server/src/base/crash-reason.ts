// DATA/last-words.json: why a server ended by itself, for whoever looks for it later.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { messageOf } from './exit.js'

const FILE = 'last-words.json'
const lastWordsSchema = z.object({ words: z.string(), code: z.string().optional() })
/** `code`: the kind of a StartupError. */
export type CrashReason = z.infer<typeof lastWordsSchema>

/** Where a server has been: it leaves this file there. */
const LOCK_FILE = 'LOCK'

export function writeCrashReason(dataDir: string, error: unknown): void {
  // The directory is another server's, or none's.
  const { code } = error as { code?: unknown }
  if (code === 'DIRECTORY_IN_USE') return
  if (!existsSync(join(dataDir, LOCK_FILE))) return
  try {
    writeFileSync(join(dataDir, FILE), `${JSON.stringify({ words: messageOf(error), code })}\n`)
  } catch {
    // It is on stderr, too, and a full disk may be the reason.
  }
}

/** It runs. */
export function removeCrashReason(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true })
}

export function readCrashReason(dataDir: string): CrashReason | undefined {
  try {
    return lastWordsSchema.parse(JSON.parse(readFileSync(join(dataDir, FILE), 'utf8')))
  } catch {
    // It was killed, or could not write them.
    return undefined
  }
}
