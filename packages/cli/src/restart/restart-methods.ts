// The ways to restart one server: `coppice dev` restarts its own children, and elsewhere the operator's command does
// it.
import { spawn } from 'node:child_process'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { ClusterFile } from '@coppice/server/internal/host'
import { isRunning } from '@coppice/server/internal/process'
import { devCluster } from '../base/context.ts'
import type { Settings } from '../base/settings.ts'
import type { Target } from './order.ts'

/** Makes a server shut down gracefully and start again. The caller checks whether it is back. */
export type Restart = (target: Target, withinMs: number) => Promise<void>

/**
 * Restarts a child of `coppice dev` by sending it SIGTERM. Throws if there is no such cluster, or if `coppice dev` is
 * not running.
 */
export function restartByDev(settings: Settings): Restart {
  const cluster = devCluster(settings)
  if (cluster === undefined || !isNamedBy(settings, cluster)) {
    const why =
      cluster === undefined
        ? `there is no "coppice dev" cluster in ${settings.data}`
        : `the cluster at ${settings.config!.join(',')} is not the "coppice dev" cluster in ${settings.data}`
    throw new ExitError(
      EXIT.usage,
      `${why}: give the command that restarts a server, or the directory of a dev cluster with --data. For hosts of "coppice run", name their replicas: coppice restart r1 r2 r3 --data DIR --exec 'ssh {host} sudo systemctl restart coppice'`,
    )
  }
  if (!isRunning(cluster.dev))
    throw new ExitError(EXIT.conditionNotMet, '"coppice dev" is not running, so nothing would start the servers again')
  return ({ id }) => {
    const now = devCluster(settings)
    const target = [...(now?.configServers ?? []), ...(now?.replicas ?? [])].find((each) => each.id === id)
    if (target === undefined || !isRunning(target))
      return Promise.reject(new ExitError(EXIT.notFound, `${id} is not a running process of "coppice dev"`))
    process.kill(target.pid, 'SIGTERM')
    return Promise.resolve()
  }
}

/** Whether the addresses that were given, if any, are those of this cluster. */
function isNamedBy({ config }: Settings, { configServers }: ClusterFile): boolean {
  if (config === undefined) return true
  const own = new Set(configServers.map(({ address }) => address))
  return config.some((entry) => own.has(entry.slice(entry.indexOf('=') + 1).replace(/^localhost:/, '127.0.0.1:')))
}

const PLACEHOLDERS = /\{(id|host|port|address|kind)\}/g
const NAMES_A_SERVER = /\{(id|host|address)\}/
/** Values that are safe in a shell command without quotes. */
const PLAIN = /^[\w.:-]+$/

/** Restarts each server by running the operator's command in a shell. */
export function restartByCommand(template: string): Restart {
  if (!NAMES_A_SERVER.test(template))
    throw new ExitError(EXIT.usage, '--exec: the command must identify the server with {id}, {host} or {address}')
  return (target, withinMs) => run(commandFor(template, target), withinMs)
}

export function commandFor(template: string, { id, kind, address }: Target): string {
  const at = address.lastIndexOf(':')
  // ssh expects an IPv6 address without brackets.
  const host = address.slice(0, at).replace(/^\[(.*)\]$/, '$1')
  const values: Readonly<Record<string, string>> = { id, kind, host, port: address.slice(at + 1), address }
  return template.replace(PLACEHOLDERS, (_, name: string) => {
    const value = values[name]!
    if (!PLAIN.test(value))
      throw new ExitError(EXIT.error, `the ${name} of ${id} is not safe in a shell command: ${value}`)
    return value
  })
}

function run(command: string, withinMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    // The command's output is not data, so it goes to stderr.
    const child = spawn(command, { shell: true, stdio: ['ignore', 2, 2] })
    const timer = setTimeout(() => child.kill('SIGTERM'), withinMs)
    child.once('error', reject)
    child.once('exit', (code, signal) => {
      clearTimeout(timer)
      if (code === 0) resolve()
      else reject(new ExitError(EXIT.error, `"${command}" exited with ${signal ?? `exit code ${code}`}`))
    })
  })
}
