// Reads the stored code of a group's state machine, so that a backup file can include it.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { MachineCode } from '@coppice/protocol'

const STORED_FILE = /^[^/\\]+-\d+\.(mjs|json)$/

/**
 * Reads the state machine's code bundles from a group's data directory. The result is empty for the key-value store.
 */
export function readMachineCode(dataDir: string): MachineCode {
  const dir = join(dataDir, 'machine')
  const names = existsSync(dir) ? readdirSync(dir) : []
  const stored = names.filter((name) => STORED_FILE.test(name) && !name.startsWith('loading-')).sort()
  return Object.fromEntries(stored.map((name) => [name, readFileSync(join(dir, name), 'utf8')]))
}
