// @coppice/node-cron: a run coordinator for node-cron. The first process that writes the key of a run executes it.
import { openOrUse, type DbOptions, type DbSource, type Kv } from '@coppice/vkv'
import { requireLibrary, storedKey, storedTtl } from '@coppice/vkv/adapter'
import type { RunCoordinator } from 'node-cron'

/** The options of the coordinator, in addition to those of `connect`. */
export interface CoppiceRunCoordinatorOptions extends DbOptions {
  /** The prefix of the coordinator's keys. Default `cron/`. */
  readonly prefix?: string | undefined
}

/** Coordinates node-cron through a Coppice cluster: `cron.setRunCoordinator(new CoppiceRunCoordinator(url))`. */
export class CoppiceRunCoordinator implements RunCoordinator {
  readonly #kv: Kv
  readonly #prefix: string
  readonly #close: () => Promise<void>
  /**
   * The value that this coordinator writes to claim a run. It lets the coordinator recognize its own claim if it is
   * asked about the same run again.
   */
  readonly #id = crypto.randomUUID()

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which `close` leaves open. */
  constructor(source?: DbSource, { prefix = 'cron/', ...options }: CoppiceRunCoordinatorOptions = {}) {
    requireLibrary('node-cron', ['4.4.1'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.#kv = db.kv.prefix(prefix)
    this.#prefix = prefix
    this.#close = close
  }

  /**
   * `key` names the task and the scheduled time, and `ttlMs` is the task's `distributedLease`. If the cluster is
   * unreachable, this rejects and node-cron skips the run in this process. There is no `onComplete`: a claim stays for
   * its whole lease, so that a late process does not repeat the run.
   */
  async shouldRun(key: string, ttlMs: number): Promise<boolean> {
    const claim = await this.#kv.put(storedKey(key, this.#prefix), this.#id, { ifAbsent: true, ttl: storedTtl(ttlMs) })
    return claim.ok || claim.current?.value === this.#id
  }

  /** Closes the connection if the coordinator opened it. */
  close(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
