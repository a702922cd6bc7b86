// DATA/last-words.json records why a server exited on its own, for later diagnosis.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'
import { messageOf } from './exit.ts'

const FILE = 'last-words.json'
const crashReasonSchema = z.object({ words: z.string(), code: z.string().optional() })
/** The recorded reason. `code` is set for a StartupError, and gives its kind. */
export type CrashReason = z.infer<typeof crashReasonSchema>

/** Every server leaves this file in its data directory. */
const LOCK_FILE = 'LOCK'

export function writeCrashReason(dataDir: string, error: unknown): void {
  // Write nothing if the directory belongs to another server, or if no server has ever used it.
  const { code } = error as { code?: unknown }
  if (code === 'DIRECTORY_IN_USE') return
  if (!existsSync(join(dataDir, LOCK_FILE))) return
  try {
    writeFileSync(join(dataDir, FILE), `${JSON.stringify({ words: messageOf(error), code })}\n`)
  } catch {
    // Ignore the error. The disk may be full, and the reason is also written to stderr.
  }
}

/** Called once the server is running. */
export function removeCrashReason(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true })
}

export function readCrashReason(dataDir: string): CrashReason | undefined {
  try {
    return crashReasonSchema.parse(JSON.parse(readFileSync(join(dataDir, FILE), 'utf8')))
  } catch {
    // The server was killed, or could not write the file.
    return undefined
  }
}
