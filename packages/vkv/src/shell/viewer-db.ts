// Makes a change that a viewer of the dashboard has requested, with a client that has the viewer's token.
import { ViewerClients } from '@coppice/monitoring'
import { CoppiceError, type ErrorCode } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { showsServerCertificate } from '@coppice/runtime/internal/helpers'
import { HttpError, type CallerCredentials } from '@coppice/runtime/server'
import type { Db } from '../client/db.ts'

const TIMEOUT_MS = 30_000
const STATUS: Partial<Record<ErrorCode, number>> = { UNAUTHORIZED: 403, INVALID_ARGUMENT: 400, CONFLICT: 409 }

/** Runs `work` with the viewer's client, and turns that client's errors into HTTP errors. */
export type WithDb = <T>(who: CallerCredentials, work: (db: Db) => Promise<T>) => Promise<T>

export function viewerDb(access: GroupAccess): WithDb {
  const clients = new ViewerClients<Db>()
  access.atEnd(() => clients.closeAll())
  return async (who, work) => {
    const { open } = await import('../index.ts')
    try {
      const options = { group: access.group, token: who.token, timeout: TIMEOUT_MS }
      const connect = (): Db =>
        open(access.configServers(), options, showsServerCertificate(who) ? access.dialAsServer : access.dial)
      return await clients.use(who, connect, work)
    } catch (error) {
      if (!(error instanceof CoppiceError)) throw error
      const doubt = error.outcome === 'unknown' ? ' (it may or may not have taken effect)' : ''
      throw new HttpError(STATUS[error.code] ?? 502, error.message + doubt)
    }
  }
}
