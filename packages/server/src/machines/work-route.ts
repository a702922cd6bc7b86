// The HTTP routes of a replica that hosts a user-defined machine, through which the dashboard lists, cancels and retries
// pending work. A caller can do here what its token lets it do with the library.
import type { Clerk } from '@coppice/clerk'
import { ViewerClients } from '@coppice/monitoring'
import { CoppiceError } from '@coppice/protocol'
import type { GroupAccess, MakeRoutes, ReadAs } from '@coppice/replica/server'
import { showsServerCertificate } from '@coppice/runtime/internal/helpers'
import { sendText, routesOf, type Handler } from '@coppice/runtime/server'

/** The maximum number of entries in a response, which is meant for people to read. */
const MAX_ENTRIES = 100
const CHANGE_TIMEOUT_MS = 30_000

export const workRoutes: MakeRoutes = (read, access) => {
  const clients = new ViewerClients<Clerk>()
  access.atEnd(() => clients.closeAll())
  return routesOf({
    '/work': listRoute(read),
    '/work/cancel': changeRoute(access, clients, 'cancel'),
    '/work/retry': changeRoute(access, clients, 'retry'),
  })
}

function listRoute(read: ReadAs): Handler<'/work'> {
  return async ({ response, who }) => {
    const { decodePendingWork, encodePendingWork } = await import('@coppice/machine')
    const entries = []
    // Dead work comes first, because it waits for an operator.
    for (const state of ['dead', 'waiting'] as const) {
      const answer = await read(who, encodePendingWork({ state, limit: MAX_ENTRIES + 1, inputs: false }))
      if ('status' in answer) return sendText(response, answer.words, answer.status)
      entries.push(...decodePendingWork(answer))
    }
    return { more: entries.length > MAX_ENTRIES, entries: entries.slice(0, MAX_ENTRIES) }
  }
}

function changeRoute(
  { group, configServers, dial, dialAsServer }: GroupAccess,
  clients: ViewerClients<Clerk>,
  action: 'cancel' | 'retry',
): Handler<'/work/cancel' | '/work/retry'> {
  return async ({ response, url, who, auditDetails = {} }) => {
    const id = url.searchParams.get('id')
    if (id === null) return sendText(response, 'the parameter "id" must name the work', 400)
    auditDetails['id'] = id.slice(0, 200)
    const [{ openClerk }, machine] = await Promise.all([import('@coppice/clerk'), import('@coppice/machine')])
    const change = action === 'cancel' ? machine.cancelWork : machine.retryWork
    const options = { group, token: who.token, timeout: CHANGE_TIMEOUT_MS }
    try {
      const connect = (): Clerk =>
        openClerk(configServers(), options, showsServerCertificate(who) ? dialAsServer : dial)
      const changed = await clients.use(who, connect, (clerk) => change({ clerk }, [id]))
      if (changed === 0) return sendText(response, `${id} has finished in the meantime`, 409)
      sendText(response, `${id} was ${action === 'cancel' ? 'cancelled' : 'retried'}`, 200)
    } catch (error) {
      if (!(error instanceof CoppiceError)) throw error
      sendText(response, error.message, error.code === 'UNAUTHORIZED' ? 403 : 502)
    }
  }
}
