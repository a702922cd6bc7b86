// /livez and /readyz, for supervisors and load balancers. A full disk or a lost quorum makes a server
// unready but does not fail /livez, because a restart would not help.
import { historyHolders } from '@coppice/protocol'
import { sendText, type Route } from '../http/route.js'
import { itself, type ObservedServer } from '../observed-server.js'
import { livenessOf } from './liveness.js'

/** Succeeds while the event loop runs. */
export const liveRoute: Route = {
  for: 'anybody',
  answer: ({ response }) => sendText(response, 'ok'),
}

/**
 * The route /readyz, which succeeds when the server can serve reads. With `?all`, the check covers every group of the
 * process, and the host's config server.
 * A spare then also counts as ready if its group already has enough members. A rolling restart waits for
 * `?all` to succeed before restarting the next host.
 */
export function readyRoute(server: ObservedServer, allGroups: () => readonly ObservedServer[]): Route {
  return {
    for: 'anybody',
    answer: async ({ response, url }) => {
      const problem = await (url.searchParams.has('all') ? problemOfAll(server, allGroups()) : problemOf(server))
      sendText(response, problem ?? 'ok', problem === undefined ? 200 : 503)
    },
  }
}

async function problemOf(server: ObservedServer): Promise<string | undefined> {
  try {
    if (server.whyNotReady !== undefined) return await server.whyNotReady()
    await server.ask(itself(server), { kind: 'status', requestId: 1 })
    return undefined
  } catch {
    return 'the server is loading its state'
  }
}

async function problemOfAll(server: ObservedServer, hosted: readonly ObservedServer[]): Promise<string | undefined> {
  if (server.role === 'config') return problemOf(server)
  // Ask the config leader instead of sending a read to each group, because the reads would wake the quiescent groups at
  // every probe.
  const liveness = await livenessOf(server).catch(() => undefined)
  if (liveness === undefined) return problemOf(server)
  const { id, supervisor } = server
  // A restart of the next host would otherwise cost the config service its quorum.
  if (liveness.configServers.down.some((each) => each === supervisor?.configServer))
    return "the host's config server is down"
  const groups = Object.entries(liveness.groups).filter(
    ([name, { up, down }]) => up.includes(id) || down.includes(id) || hosted.some(({ group }) => group === name),
  )
  // The next host may hold the history that this one lacks. If no member holds it, waiting might never end.
  if (groups.some(([, view]) => view.missingHistory?.some((each) => each.id === id) && historyHolders(view).length > 0))
    return 'the server is still copying the history'
  const isReady = groups.every(
    ([, { members, wanted, up }]) => up.includes(id) && (members.includes(id) || members.length >= wanted),
  )
  // Do not mention any group in the response, because this route needs no token.
  return isReady && groups.length > 0 ? undefined : 'the server has not joined all of its groups yet'
}
