// The HTTP routes of a replica that hosts a user-defined machine, through which the dashboard lists, cancels and retries
// pending work. A caller can do here what its token lets it do with the library.
import type { Clerk } from '@coppice/clerk'
import { numbersInCursor, PAGE_ENTRIES, pageOf, ViewerClients } from '@coppice/monitoring'
import { CoppiceError } from '@coppice/protocol'
import type { GroupAccess, MakeRoutes, ReadAs } from '@coppice/replica/server'
import { showsServerCertificate } from '@coppice/runtime/internal/helpers'
import { sendText, routesOf, type Handler } from '@coppice/runtime/server'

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
  return async ({ response, url, who }) => {
    const { decodePendingWork, encodePendingWork } = await import('@coppice/machine')
    // The cursor has the numbers of dead and of waiting entries on the earlier pages.
    const offsets = numbersInCursor(url, 2)
    const entries = []
    // Dead work comes first, because it waits for an operator.
    for (const [i, state] of (['dead', 'waiting'] as const).entries()) {
      const room: number = PAGE_ENTRIES - entries.length
      const answer = await read(who, encodePendingWork({ state, offset: offsets[i], limit: room + 1, inputs: false }))
      if ('status' in answer) return sendText(response, answer.words, answer.status)
      const found = decodePendingWork(answer)
      entries.push(...found.slice(0, room))
      offsets[i]! += Math.min(found.length, room)
      if (found.length > room) return pageOf(entries, offsets.join('-'))
    }
    return pageOf(entries, undefined)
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
