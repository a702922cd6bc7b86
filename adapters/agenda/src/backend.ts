// The backend that Agenda is given: a job repository and a notification channel on one connection.
import { openOrUse, type DbOptions, type DbSource } from '@coppice/vkv'
import { requireLibrary } from '@coppice/vkv/adapter'
import type { AgendaBackend } from 'agenda'
import { CoppiceJobs } from './jobs.ts'
import { CoppiceNotifications } from './notifications.ts'

/** The options of the backend, in addition to those of `connect`. */
export interface CoppiceBackendOptions extends DbOptions {
  /** The prefix of the backend's keys. Default `agenda/`. */
  readonly prefix?: string | undefined
}

/** Stores Agenda's jobs in a Coppice cluster: `new Agenda({ backend: new CoppiceBackend(url) })`. */
export class CoppiceBackend implements AgendaBackend {
  readonly name = 'Coppice'
  readonly repository: CoppiceJobs
  readonly notificationChannel: CoppiceNotifications
  readonly ownsConnection: boolean
  readonly #close: () => Promise<void>

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which stays open when Agenda stops. */
  constructor(source?: DbSource, { prefix = 'agenda/', ...options }: CoppiceBackendOptions = {}) {
    requireLibrary('agenda', ['6.2.0'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.#close = close
    this.ownsConnection = db !== source
    this.repository = new CoppiceJobs(db, prefix)
    this.notificationChannel = new CoppiceNotifications(db.kv.prefix(prefix))
  }

  connect(): Promise<void> {
    return this.repository.connect()
  }

  disconnect(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disconnect()
  }
}
