// Kills, pauses and resumes the processes of a dev cluster.
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DashboardAction } from '@coppice/monitoring'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { readClusterFile, type ClusterFile, type ClusterProcess } from '@coppice/server/internal/host'
import { isRunning } from '@coppice/server/internal/process'

/** A process is not restarted while the file DATA/held/ID exists. */
export const HELD_DIR = 'held'

const HANDOVER_MS = 30_000

/** Performs an action that was requested on the dashboard, and resolves with a message that describes the result. */
export async function carryOut(dataDir: string, { what, id }: DashboardAction): Promise<string> {
  const cluster = readClusterFile(dataDir)
  if (cluster === undefined) throw new Error(`there is no dev cluster in ${dataDir}`)
  if (what === 'handover') return handOver(cluster, id)
  const target = processNamed(cluster, id)
  if (what === 'kill') killProcess(dataDir, target)
  else if (what === 'pause') pauseProcess(target)
  else return letGoOn(dataDir, target) ? `${id} was resumed` : `${id} is restarting`
  return what === 'kill' ? `${id} was killed and will be restarted shortly` : `${id} is paused until it is resumed`
}

async function handOver({ configServers, group }: ClusterFile, id: string): Promise<string> {
  const { connectAdmin } = await import('@coppice/clerk')
  const addresses = configServers.map(({ address }) => address)
  using admin = connectAdmin(addresses, { group, timeout: HANDOVER_MS })
  const { ok, epoch, message } = await admin.handover(id, randomBytes(16).toString('hex'))
  if (!ok) throw new Error(message)
  return `epoch ${epoch}: ${id} leads`
}

/** Returns the process with this id. For an unknown id, throws an ExitError that lists the existing ids. */
export function processNamed({ configServers, replicas }: ClusterFile, id: string): ClusterProcess {
  const all = [...configServers, ...replicas]
  const found = all.find((each) => each.id === id)
  if (found !== undefined) return found
  throw new ExitError(
    EXIT.notFound,
    `no process named ${id}; the processes are ${all.map((each) => each.id).join(', ')}`,
  )
}

/** Sends SIGKILL. With `isHeld`, the process stays down until `letGoOn` is called. */
export function killProcess(dataDir: string, target: ClusterProcess, isHeld = false): void {
  if (isHeld) {
    mkdirSync(join(dataDir, HELD_DIR), { recursive: true })
    writeFileSync(join(dataDir, HELD_DIR, target.id), '')
  }
  signal(target, 'SIGKILL')
}

/** Suspends the process. Its connections stay open. */
export function pauseProcess(target: ClusterProcess): void {
  signal(target, 'SIGSTOP')
}

/** Resumes the process and returns true. If it is not running, allows its restart and returns false. */
export function letGoOn(dataDir: string, target: ClusterProcess): boolean {
  rmSync(join(dataDir, HELD_DIR, target.id), { force: true })
  if (!isRunning(target)) return false
  signal(target, 'SIGCONT')
  return true
}

function signal(target: ClusterProcess, name: NodeJS.Signals): void {
  // The pid may have been reused. Only the process that `coppice dev` started is ever signalled.
  if (!isRunning(target)) throw new ExitError(EXIT.notFound, `${target.id} is not running`)
  process.kill(target.pid, name)
}
