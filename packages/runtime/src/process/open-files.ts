// Open files are what a server lives on: segments, its store, its peers. Clients get the rest of
// what the system allows this process, however many servers it runs. A part above their share is
// left for those who are told that there is no room.
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { monotonicMs } from '../time/timers.js'

/** Of the limit, the part that clients never get, and its bounds. */
const RESERVED_PART = 1 / 4
const MIN_RESERVED = 64
const MAX_RESERVED = 1_024
/**
 * A file that cannot be opened for want of places is tried for so long: connections end meanwhile.
 */
const TIMEOUT_MS = 10_000
const AGAIN_MS = 50

/**
 * How many connections this process accepts: `clients` before it refuses more of them, `all` before
 * it hears nobody out.
 */
export interface ConnectionLimits {
  readonly files: number
  readonly clients: number
  readonly all: number
}

/** The share of connections in so many open files. */
export function connectionLimits(files: number): ConnectionLimits {
  const reserved = Math.min(Math.max(files * RESERVED_PART, MIN_RESERVED), MAX_RESERVED, files / 2)
  const clients = Math.floor(files - reserved)
  return { files, clients, all: clients + Math.floor(reserved / 4) }
}

/** How many files this process may have open at a time; Infinity where the system does not say. */
function mostOpenFiles(): number {
  let text: string
  try {
    text = readFileSync('/proc/self/limits', 'utf8')
  } catch {
    // Another system than Linux; its report takes some milliseconds.
    if (process.platform === 'win32') return Infinity
    const { userLimits } = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } }
    return numberOf(userLimits?.open_files?.soft)
  }
  return numberOf(/^Max open files\s+(\d+)/m.exec(text)?.[1])
}

function numberOf(said: unknown): number {
  const number = Number(said)
  return Number.isInteger(number) && number > 0 ? number : Infinity
}

let limits: ConnectionLimits | undefined

/** The connections that this process has accepted and not closed. */
export const accepted = {
  count: 0,
  /**
   * Looked up once, at best before there are any connections: a report of the process tells of
   * each.
   */
  get limits(): ConnectionLimits {
    return (limits ??= connectionLimits(mostOpenFiles()))
  },
}

/** How many connections this process has, how many it may have, and the open files that this comes from. */
export function acceptedConnections(): { readonly count: number; readonly most: number; readonly files: number } {
  const { clients: most, files } = accepted.limits
  return { count: accepted.count, most, files }
}

/**
 * Opens a file that a server needs; waits while the process or the machine has no place for one
 * more.
 */
export async function withPatience<T>(open: () => Promise<T>): Promise<T> {
  const until = monotonicMs() + TIMEOUT_MS
  for (;;) {
    try {
      return await open()
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if ((code !== 'EMFILE' && code !== 'ENFILE') || monotonicMs() >= until) throw error
      await pause(AGAIN_MS)
    }
  }
}
