// Breaks a process of a dev cluster on purpose, and lets it go on.
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Deed } from '@coppice/lookout'
import { CliError, EXIT } from '@coppice/server/internal/base'
import { isRunning } from '@coppice/server/internal/process'
import { readClusterFile, type ClusterFile, type ClusterProcess } from './cluster-file.js'

/** DATA/held/ID: that process is not started again while the file is there. */
export const HELD_DIR = 'held'

const HANDOVER_MS = 30_000

/** What a person asks for on a page of this cluster; resolves with words for what was done. */
export async function carryOut(dataDir: string, { what, id }: Deed): Promise<string> {
  const cluster = readClusterFile(dataDir)
  if (cluster === undefined) throw new Error(`there is no dev cluster in ${dataDir}`)
  if (what === 'handover') return handOver(cluster, id)
  const target = processNamed(cluster, id)
  if (what === 'kill') killProcess(dataDir, target)
  else if (what === 'pause') pauseProcess(target)
  else return letGoOn(dataDir, target) ? `${id} goes on` : `${id} starts again`
  return what === 'kill' ? `${id} was killed; it starts again soon` : `${id} stands still until it is resumed`
}

async function handOver({ configServers, group }: ClusterFile, id: string): Promise<string> {
  const { connectAdmin } = await import('@coppice/clerk')
  const addresses = configServers.map(({ address }) => address)
  const admin = connectAdmin(addresses, { group, timeout: HANDOVER_MS })
  try {
    const { ok, epoch, message } = await admin.handover(id, randomBytes(16).toString('hex'))
    if (!ok) throw new Error(message)
    return `epoch ${epoch}: ${id} leads`
  } finally {
    admin.close()
  }
}

/** Throws a CliError that names those that there are. */
export function processNamed({ configServers, replicas }: ClusterFile, id: string): ClusterProcess {
  const all = [...configServers, ...replicas]
  const found = all.find((each) => each.id === id)
  if (found !== undefined) return found
  throw new CliError(EXIT.notFound, `no process named ${id}; there are ${all.map((each) => each.id).join(', ')}`)
}

/** kill -9; `isHeld`: it stays down until `letGoOn`. */
export function killProcess(dataDir: string, target: ClusterProcess, isHeld = false): void {
  if (isHeld) {
    mkdirSync(join(dataDir, HELD_DIR), { recursive: true })
    writeFileSync(join(dataDir, HELD_DIR, target.id), '')
  }
  signal(target, 'SIGKILL')
}

/** It stands still, with its connections open. */
export function pauseProcess(target: ClusterProcess): void {
  signal(target, 'SIGSTOP')
}

/** Answers whether it was there; else it starts again. */
export function letGoOn(dataDir: string, target: ClusterProcess): boolean {
  rmSync(join(dataDir, HELD_DIR, target.id), { force: true })
  if (!isRunning(target)) return false
  signal(target, 'SIGCONT')
  return true
}

function signal(target: ClusterProcess, name: NodeJS.Signals): void {
  // The pid may long be another's: only the process that dev started is ever touched.
  if (!isRunning(target)) throw new CliError(EXIT.notFound, `${target.id} is not running`)
  process.kill(target.pid, name)
}
