// The audit log of one server process: JSON lines in DATA/audit.log, and a copy in the server's log.
import { appendFileSync, renameSync, statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { AuditAction } from '@coppice/protocol/internal/helpers'
import type { AuditEntry } from '@coppice/protocol/internal/routes'
import { monotonicMs, wallMs } from '@coppice/runtime'
import type { Logger } from '@coppice/runtime/server'
import { keyOfActor } from './audit-entry.ts'

/** A file is rotated at this size, and one older file is kept. */
const MAX_FILE_BYTES = 8 * 1024 * 1024
const WINDOW_MS = 60_000
/**
 * The maximum number of refusals that are recorded in one rate-limit window. Repeats with the same caller and reason
 * are recorded only once.
 */
const MAX_REFUSALS = 30
/**
 * The names of the audit log files. Refusals have their own file, so that a flood of refusals from an unauthenticated
 * caller cannot push admin actions out of the log by rotation.
 */
const FILES = { actions: 'audit.log', refusals: 'audit-denied.log' } as const

export type NewAuditEntry = Omit<AuditEntry, 'time' | 'server' | 'suppressed'> & { readonly action: AuditAction }

export class AuditLog {
  readonly #server: string
  readonly #dataDir: string | undefined
  readonly #logger: () => Logger | undefined
  /** The refusals that were recorded in the current window. */
  readonly #refusals = new Set<string>()
  #windowEndsAt = 0
  #suppressed = 0

  /** Without `dataDir`, entries go only to the logger. */
  constructor(server: string, dataDir: string | undefined, logger: () => Logger | undefined) {
    this.#server = server
    this.#dataDir = dataDir
    this.#logger = logger
  }

  record(entry: NewAuditEntry): void {
    // Rate-limit these two outcomes, because any unauthenticated caller can cause them at any rate.
    const isLimited = entry.outcome === 'denied' || entry.outcome === 'unknown'
    if (isLimited && !this.#admits(entry)) return
    const suppressed = this.#suppressed === 0 ? {} : { suppressed: this.#suppressed }
    this.#suppressed = 0
    const { group, actor, action, outcome, details } = entry
    const fields = { group, actor, action, outcome, details, ...suppressed }
    this.#logger()?.event('audit', fields)
    const time = new Date(wallMs()).toISOString()
    this.#append(isLimited ? FILES.refusals : FILES.actions, { time, server: this.#server, ...fields })
  }

  /** Returns the newest `limit` entries whose time is `sinceMs` or later, oldest first. */
  async read(sinceMs: number, limit: number): Promise<AuditEntry[]> {
    const dataDir = this.#dataDir
    if (dataDir === undefined) return []
    const names = Object.values(FILES).flatMap((name) => [`${name}.1`, name])
    const texts = await Promise.all(names.map((name) => textOf(join(dataDir, name))))
    return texts
      .flatMap(entriesIn)
      .filter(({ time }) => Date.parse(time) >= sinceMs)
      .sort((x, y) => Date.parse(x.time) - Date.parse(y.time))
      .slice(-limit)
  }

  #admits({ actor, group, action, outcome, details }: NewAuditEntry): boolean {
    const now = monotonicMs()
    if (now >= this.#windowEndsAt) {
      this.#windowEndsAt = now + WINDOW_MS
      this.#refusals.clear()
    }
    const key = [keyOfActor(actor), group, action, outcome, details?.['reason']].join(' ')
    if (this.#refusals.has(key) || this.#refusals.size >= MAX_REFUSALS) {
      this.#suppressed++
      return false
    }
    this.#refusals.add(key)
    return true
  }

  #append(name: string, entry: AuditEntry): void {
    if (this.#dataDir === undefined) return
    const path = join(this.#dataDir, name)
    try {
      if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) >= MAX_FILE_BYTES) renameSync(path, `${path}.1`)
      appendFileSync(path, `${JSON.stringify(entry)}\n`, { mode: 0o600 })
    } catch (error) {
      // Log the error and continue, because a full disk must not keep an operator from repairing the cluster.
      this.#logger()?.error(`cannot write to the audit log ${path}: ${(error as Error).message}`)
    }
  }
}

async function textOf(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw error
  }
}

function entriesIn(text: string): AuditEntry[] {
  // Split at line ends, and also before each `{"time":`, with which every entry begins. A crash can leave a partial
  // line, and the next entry is then appended to that same line.
  return text.split(/\n|(?=\{"time":")/).flatMap((line) => {
    try {
      return [JSON.parse(line) as AuditEntry]
    } catch {
      return []
    }
  })
}
