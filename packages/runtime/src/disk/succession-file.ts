// succession.json in a server's data directory: what the server knows about restores and recoveries (PROTOCOL P8).
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { bodyOf, noticeSchema, successionFileSchema } from '@coppice/protocol'
import type { GroupName, Signed, SuccessionFile, SuccessionNotice } from '@coppice/protocol'
import { StartupError } from '../process/startup-error.ts'
import { replaceSecret } from '../network/tls/secret-file.ts'

const FILE = 'succession.json'

/** Returns an empty record if the file does not exist. Throws a StartupError if it is damaged. */
export function readSuccession(dataDir: string | undefined): SuccessionFile {
  const path = dataDir === undefined ? undefined : join(dataDir, FILE)
  if (path === undefined || !existsSync(path)) return successionFileSchema.parse({ format: 1 })
  try {
    return successionFileSchema.parse(JSON.parse(readFileSync(path, 'utf8')))
  } catch (error) {
    const why =
      error instanceof SyntaxError || 'code' in (error as Error) ? (error as Error).message : 'invalid content'
    throw new StartupError('STORE_UNUSABLE', `${path} cannot be read (${why}). It holds no user data: rename it`)
  }
}

export function writeSuccession(dataDir: string, content: Partial<SuccessionFile>): void {
  replaceSecret(join(dataDir, FILE), `${JSON.stringify({ format: 1, ...content }, undefined, 2)}\n`)
}

/** The contents of the well-formed notices. */
export function noticesIn(notices: readonly Signed[]): SuccessionNotice[] {
  return notices.flatMap((each) => bodyOf(noticeSchema, each) ?? [])
}

/** The key of a group in a notice. */
export function forkKeyOf(group: GroupName): string {
  return createHash('sha256').update(group).digest('base64url').slice(0, 12)
}
