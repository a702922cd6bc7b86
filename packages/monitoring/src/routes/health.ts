// /livez and /readyz, for supervisors and load balancers, with the single checks that etcd has below them. A lost quorum
// makes a server unready but does not fail /livez, because a restart would not help.
import { historyHolders, type GroupLiveness } from '@coppice/protocol'
import { sendText, routesOf, type Route, type ObservedServer, type Call } from '@coppice/runtime/server'
import { configurationOf, itself } from '../ask-itself.ts'
import { whyNoReads } from './forwarded-reads.ts'
import { livenessOf } from './liveness.ts'

const LOADING = 'the server is loading its state'

/** Returns the problem that fails the check. */
type Check = (query: URLSearchParams) => string | undefined | Promise<string | undefined>

const passes: Check = () => undefined

/** These succeed while the event loop runs. */
export const LIVE_ROUTES = routesOf({
  '/livez': allOf({ serializable_read: passes }),
  '/livez/serializable_read': only('serializable_read', passes),
})

/**
 * The routes below /readyz, which succeeds when the server can serve reads. With `?all`, it checks every group of the
 * process and the host's config server instead, and a spare counts as ready if its group has enough members. A standby also
 * needs a current copy. A rolling
 * restart waits for `?all` to succeed before restarting the next host.
 */
export function readyRoutes(server: ObservedServer, allGroups: () => readonly ObservedServer[]): Map<string, Route> {
  // The statistics of a core in another thread may be old, and a config server has none. A read overrules them.
  const unlessServing = async (problem: string): Promise<string | undefined> => (await problemOf(server)) && problem
  const checks = {
    // A replica repairs damage from its peers, and raises no alarm for it.
    data_corruption: passes,
    serializable_read: () => (server.figures().replica === undefined ? unlessServing(LOADING) : undefined),
    linearizable_read: async (query) =>
      explained(server, await (query.has('local') ? problemOf(server) : problemOfReads(server))),
    non_learner: () => (server.figures().replica?.isMember === 0 ? unlessServing('it is no member') : undefined),
  } satisfies Record<string, Check>
  return routesOf({
    '/readyz': async (call) => {
      if (!call.url.searchParams.has('all')) return allOf(checks)(call)
      const problem = explained(server, await problemOfAll(server, allGroups()))
      sendText(call.response, problem ?? 'ok', problem === undefined ? 200 : 503)
    },
    '/readyz/data_corruption': only('data_corruption', checks.data_corruption),
    '/readyz/serializable_read': only('serializable_read', checks.serializable_read),
    '/readyz/linearizable_read': only('linearizable_read', checks.linearizable_read),
    '/readyz/non_learner': only('non_learner', checks.non_learner),
    // A stale standby still serves its clients, so this check is no part of /readyz.
    '/readyz/current_copy': only('current_copy', () => problemOfCopy(server)),
  })
}

/** Runs the checks that `?exclude` does not name. */
function allOf(checks: Readonly<Record<string, Check>>) {
  return (call: Call) => {
    const excluded = call.url.searchParams.getAll('exclude')
    return report(
      call,
      Object.entries(checks).filter(([name]) => !excluded.includes(name)),
    )
  }
}

function only(name: string, check: Check) {
  return (call: Call) => report(call, [[name, check]])
}

/** `?verbose` lists the checks that pass. */
async function report({ response, url: { searchParams } }: Call, checks: readonly [string, Check][]): Promise<void> {
  const problems = await Promise.all(checks.map(async ([, check]) => check(searchParams)))
  const lines = checks.map(([name], i) => (problems[i] ? `[-]${name} failed: ${problems[i]}` : `[+]${name} ok`))
  if (problems.some((problem) => problem !== undefined)) sendText(response, lines.join('\n'), 503)
  else sendText(response, [...(searchParams.has('verbose') ? lines : []), 'ok'].join('\n'))
}

/** Names the cause if the server has skipped a release, so that its peers and it refuse each other. */
function explained(server: ObservedServer, problem: string | undefined): string | undefined {
  // A config server is otherwise always ready. One forgotten peer does not make it unready.
  const isAlone = server.role === 'config' && !server.links().some(({ connected }) => connected)
  if (problem === undefined && !isAlone) return undefined
  return server.links().find(({ failure }) => failure?.code === 'PROTOCOL_VERSION')?.failure!.reason ?? problem
}

async function problemOf(server: ObservedServer): Promise<string | undefined> {
  try {
    if (server.whyNotReady !== undefined) return await server.whyNotReady()
    await server.ask(itself(server), { kind: 'status', requestId: 1 })
    return undefined
  } catch {
    return LOADING
  }
}

function problemOfReads(server: ObservedServer): Promise<string | undefined> {
  return whyNoReads({
    group: server.group,
    connect: server.connect,
    stats: () => server.figures().replica,
    configuration: () => configurationOf(server),
    whyNotReady: () => problemOf(server),
  }).catch(() => LOADING)
}

async function problemOfCopy(server: ObservedServer): Promise<string | undefined> {
  const problem = await problemOf(server)
  const { standbyLagMs, standbyProblem } = server.figures().replica ?? {}
  if (problem === undefined || standbyLagMs === undefined) return problem
  // The reason may name paths and sizes, and this route needs no token.
  return standbyProblem && `the standby is ${Math.round(standbyLagMs / 1_000)} s behind`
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
  // The leader sees a standby as up from its start. The standby knows that it is one only once it has the configuration.
  const hasCopy = (name: string): boolean => {
    const stats = hosted.find(({ group }) => group === name)?.figures().replica
    return stats?.standbyLagMs !== undefined && stats.standbyProblem === undefined
  }
  const isStandbyIn = ({ members, namedStandbys = [], nonVoting = [] }: GroupLiveness): boolean =>
    !members.includes(id) && [...namedStandbys, ...nonVoting].includes(id)
  if (groups.some(([name, view]) => isStandbyIn(view) && !hasCopy(name))) return 'the standby has no current copy yet'
  const isReady = groups.every(
    ([, { members, wanted, up }]) => up.includes(id) && (members.includes(id) || members.length >= wanted),
  )
  // Do not mention any group in the response, because this route needs no token.
  return isReady && groups.length > 0 ? undefined : 'the server has not joined all of its groups yet'
}
