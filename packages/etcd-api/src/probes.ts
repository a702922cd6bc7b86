// etcd's route /health, and the alarm that it reports. A probe does not load the rest of this package.
import { whyNoReads } from '@coppice/monitoring/internal/helpers'
import type { GroupAccess } from '@coppice/replica/server'
import { sendJson, type Route } from '@coppice/runtime/server'

/** The only alarm is NOSPACE. It concerns the whole group, and ends by itself when there is space again. */
export function alarmOf(access: Pick<GroupAccess, 'stats'>): 'NOSPACE' | undefined {
  return access.stats()?.refusesForRoom === 1 ? 'NOSPACE' : undefined
}

/**
 * Fails under an alarm that `exclude` does not name, and while clients get no linearizable reads. With `serializable=true`
 * the group is not consulted: that is a liveness probe, and a restart brings no other member back.
 */
export function healthRoute(access: GroupAccess): Route {
  const problemOf = async (query: URLSearchParams): Promise<string | undefined> => {
    const alarm = alarmOf(access)
    if (alarm !== undefined && !query.getAll('exclude').includes(alarm)) return `ALARM ${alarm}`
    if (query.get('serializable') === 'true') return undefined
    return whyNoReads(access).catch(() => 'the server is loading its state')
  }
  return {
    for: 'anybody',
    answer: async ({ response, url }) => {
      const reason = await problemOf(url.searchParams)
      const isHealthy = reason === undefined
      sendJson(response, { health: String(isHealthy), reason: reason ?? '' }, isHealthy ? 200 : 503)
    },
  }
}
