// Inspects the servers whose data is on this host: their processes, and the free space on their disks.
import { existsSync, readFileSync, statSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { inodeShortageOf } from '@coppice/protocol'
import { readCrashReason, type CrashReason } from '@coppice/server/internal/base'
import { readMachine, serverDirs, type ClusterFile } from '@coppice/server/internal/host'
import { isRunning, startTimeOf } from '@coppice/server/internal/process'
import { usesDataDir } from '@coppice/server/internal/security'
import * as z from 'zod'
import { commandOf } from '@coppice/protocol/internal/helpers'
import { shellWord } from '../base/command-line.ts'
import { devCluster } from '../base/context.ts'
import type { Settings } from '../base/settings.ts'
import { HELD_DIR } from '../dev/breaking.ts'

const lockSchema = z.object({ pid: z.number().int().positive(), what: z.string() })
const UNIT_FILES = ['/etc/systemd/system/coppice.service', '/lib/systemd/system/coppice.service']
/**
 * MS_PER_TICK is the length of a clock tick in /proc. GRAIN_MS is the tolerance for comparing a file's modification
 * time with a process's start time.
 */
const MS_PER_TICK = 10
const GRAIN_MS = 2_000

/** A server whose data directory is on this host. */
export interface ServerHere {
  readonly id: string
  readonly dir: string
  /** Undefined if the server's process is not running. */
  readonly pid: number | undefined
  /** Whether the data directory exists. */
  readonly hasData: boolean
  /** The free space on the server's disk, or undefined if the system does not report it. */
  readonly freeBytes: number | undefined
  readonly inodeShortage?: string | undefined
  /** The crash reason, if the server recorded one. */
  readonly crashReason: CrashReason | undefined
  /** Whether a running supervisor restarts the server automatically. */
  readonly isKept: boolean
  /** The command that starts the server again. */
  readonly startWith: string | undefined
}

/**
 * Returns the servers that have their data in the `--data` directory, which may belong to a dev cluster, a host or a
 * single server.
 */
export async function serversHere(settings: Settings): Promise<readonly ServerHere[]> {
  if (!usesDataDir(settings)) return []
  const { data } = settings
  const dev = devCluster(settings)
  return Promise.all(dev === undefined ? ofMachine(data) : ofDev(data, dev))
}

function ofDev(data: string, dev: ClusterFile): Promise<ServerHere>[] {
  const runs = isRunning(dev.dev)
  return [...dev.configServers, ...dev.replicas].map((server) => {
    const { id } = server
    const isHeld = existsSync(join(data, HELD_DIR, id))
    return serverIn(join(data, id), {
      id,
      pid: isRunning(server) ? server.pid : undefined,
      isKept: runs && !isHeld,
      startWith: runs ? commandIn(data, `chaos resume ${id}`) : commandIn(data, 'dev'),
    })
  })
}

function ofMachine(data: string): Promise<ServerHere>[] {
  const machine = readMachine(data)
  const isKept = machine !== undefined && ownerOf(data)?.pid !== undefined
  const start = UNIT_FILES.some((file) => existsSync(file)) ? 'sudo systemctl start coppice' : commandIn(data, 'run')
  const dirs = machine === undefined ? [data] : serverDirs(data, machine)
  return dirs.flatMap((dir) => {
    const owner = ownerOf(dir)
    return owner === undefined ? [] : serverIn(dir, { ...owner, isKept, startWith: machine && start })
  })
}

async function serverIn(
  dir: string,
  known: Pick<ServerHere, 'id' | 'pid' | 'isKept' | 'startWith'>,
): Promise<ServerHere> {
  const space = await statfs(dir).catch(() => undefined)
  const freeBytes = space === undefined ? undefined : space.bavail * space.frsize
  return {
    ...known,
    dir,
    hasData: existsSync(dir),
    freeBytes,
    inodeShortage: space && inodeShortageOf(space),
    crashReason: readCrashReason(dir),
  }
}

/** Identifies the server that last used this directory, by its LOCK file. */
function ownerOf(dir: string): { readonly id: string; readonly pid: number | undefined } | undefined {
  const file = join(dir, 'LOCK')
  try {
    const { pid, what } = lockSchema.parse(JSON.parse(readFileSync(file, 'utf8')))
    return {
      id: what.slice(what.lastIndexOf(' ') + 1),
      pid: isOlderThan(pid, statSync(file).mtimeMs) ? pid : undefined,
    }
  } catch {
    // No server has ever run in this directory, or the server has not written its name into the LOCK file yet.
    return undefined
  }
}

/**
 * Whether the process started before the file was written. A process that started later is a different process that
 * reuses the pid.
 */
function isOlderThan(pid: number, writtenMs: number): boolean {
  const began = startTimeOf(pid)
  if (began === undefined) return false
  const beganMs = /^\d+$/.test(began) ? Date.now() - uptime() * 1_000 + Number(began) * MS_PER_TICK : Date.parse(began)
  return !(beganMs > writtenMs + GRAIN_MS)
}

function commandIn(data: string, args: string): string {
  return commandOf({ options: `--data ${shellWord(data)}` }, args)
}
