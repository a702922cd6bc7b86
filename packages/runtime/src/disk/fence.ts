// A data directory is fenced if it contains a file named FENCED (PROTOCOL P8). No server can start on a fenced
// directory. The file has a line with the fence's kind, for programs, and then the reason, for people.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { kindOfReleasedFence } from './migrations/fence-kinds.ts'
import { StartupError } from '../process/startup-error.ts'
import { replaceSecret } from '../network/tls/secret-file.ts'

const FENCE_FILE = 'FENCED'

/** The cause of a fence: another cluster or server has replaced this one, or a recovery or restore is unfinished. */
export type FenceKind = 'replaced' | 'recovery' | 'restore'

function readFence(dataDir: string): { kind: FenceKind; reason: string } | undefined {
  const path = join(dataDir, FENCE_FILE)
  if (!existsSync(path)) return undefined
  const [, kind, reason = ''] = /^(?:kind: (\w+)\s+)?(.*)$/s.exec(readFileSync(path, 'utf8').trim())!
  return { kind: (kind as FenceKind | undefined) ?? kindOfReleasedFence(reason), reason }
}

/** Returns undefined if the data directory is not fenced. */
export function fenceKindOf(dataDir: string): FenceKind | undefined {
  return readFence(dataDir)?.kind
}

/** Whether an entry of a data directory is the fence, or its temporary file. */
export function isFenceFile(name: string): boolean {
  return name.startsWith(FENCE_FILE)
}

/**
 * Returns the reason why the data directory is fenced (barred from use by a FENCED file), or undefined if it is not
 * fenced.
 */
export function fenceOf(dataDir: string): string | undefined {
  const fence = readFence(dataDir)
  return fence && `${dataDir} is fenced: ${fence.reason}`
}

/** Throws a StartupError if the data directory is fenced, that is, if it contains a FENCED file. */
export function refuseFenced(dataDir: string): void {
  const reason = fenceOf(dataDir)
  if (reason !== undefined) throw new StartupError('STORE_UNUSABLE', reason)
}

/**
 * Writes the FENCED file, which keeps any server from starting on this data directory. Removes the file if `reason` is
 * undefined.
 */
export function setFence(dataDir: string, reason: string | undefined, kind: FenceKind = 'replaced'): void {
  const path = join(dataDir, FENCE_FILE)
  if (reason === undefined) rmSync(path, { force: true })
  else replaceSecret(path, `kind: ${kind}\n${reason}\n`)
}
