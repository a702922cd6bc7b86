// The file FENCED in a data directory keeps its server from starting, and gives the reason (PROTOCOL P8).
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { StartupError } from '../process/startup-error.js'

const FENCE_FILE = 'FENCED'

/**
 * The reason why the directory is fenced, or undefined.
 * @internal
 */
export function fenceOf(dataDir: string): string | undefined {
  const path = join(dataDir, FENCE_FILE)
  return existsSync(path) ? `${dataDir} is fenced: ${readFileSync(path, 'utf8').trim()}` : undefined
}

/**
 * Throws a StartupError if the directory is fenced.
 * @internal
 */
export function refuseFenced(dataDir: string): void {
  const reason = fenceOf(dataDir)
  if (reason !== undefined) throw new StartupError('STORE_UNUSABLE', reason)
}

/**
 * Fences the directory, or removes its fence if `reason` is undefined.
 * @internal
 */
export function setFence(dataDir: string, reason: string | undefined): void {
  const path = join(dataDir, FENCE_FILE)
  if (reason === undefined) rmSync(path, { force: true })
  else writeFileSync(path, `${reason}\n`, { flush: true })
}
