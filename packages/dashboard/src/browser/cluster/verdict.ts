// The summary at the top of the dashboard: overall health, the primary, and the last write pause.
import type { ClusterLook, SeenServer } from '../api/cluster-api.js'
import { byId, list, make, say, showFacts } from '../base/dom.js'
import { longestRecentPause } from './pause.js'
import { count, duration, figure, moment, names } from '../base/text.js'

const box = byId('verdict')
const MARKS = { good: '✓', warn: '▲', bad: '✕' }
const STATES = { good: 'Healthy', warn: 'Needs attention', bad: 'Writes are paused' }

/** Returns the symbol for the cluster's health. */
export function showVerdict(look: ClusterLook, writesPerSecond: number | undefined): string {
  const { kind, headline } = verdictOf(look)
  box.className = byId('health').className = kind
  say(box.querySelector('.mark')!, MARKS[kind])
  say(byId('headline'), headline)
  say(byId('health'), `${MARKS[kind]} ${STATES[kind]}`)
  list(
    byId('problems'),
    look.problems,
    (problem) => problem,
    (problem) => make('li', {}, problem),
  )
  showFacts(byId('facts'), factsOf(look, writesPerSecond))
  return MARKS[kind]
}

function verdictOf({ members, servers, problems, failureTolerance }: ClusterLook): {
  kind: keyof typeof MARKS
  headline: string
} {
  const [primary] = members
  if (primary === undefined) return { kind: 'warn', headline: 'The group has not formed yet' }
  const seen = servers.find(({ id, kind }) => kind === 'replica' && id === primary)
  if (seen === undefined || seen.silence !== null)
    return { kind: 'bad', headline: `The primary ${primary} does not answer: writes are paused` }
  if (seen.status?.role !== 'primary')
    return { kind: 'warn', headline: `${primary} is becoming the primary: writes are paused` }
  if (problems.length > 0 || failureTolerance?.isLow === true)
    return { kind: 'warn', headline: `${primary} is the primary, and the cluster needs attention` }
  return { kind: 'good', headline: `Healthy: ${primary} is the primary` }
}

function factsOf(
  { atMs, epoch, epochs, members, leader, servers, failureTolerance }: ClusterLook,
  writesPerSecond: number | undefined,
): [string, string][] {
  const begun = epochs[0]?.atMs ?? null
  const pause = longestRecentPause(epochs)
  const since = begun === null ? '' : ` since ${moment(begun, atMs)}, for ${duration(atMs - begun)}`
  return [
    ['Primary', members[0] ?? 'none'],
    ['Other members', members.length < 2 ? 'none' : names(members.slice(1))],
    ['Failure tolerance', failureTolerance?.message ?? 'unknown'],
    ['Epoch', epoch === null ? 'unknown' : `${epoch}${since}`],
    [
      'Last write pause',
      pause === undefined ? 'unknown' : `${duration(pause.writePauseMs!)} (${pause.cause}, epoch ${pause.epoch})`,
    ],
    ['Writes', writesPerSecond === undefined ? '…' : `${figure(writesPerSecond)}/s`],
    ['Watchers', watchersOf(servers)],
    ['Config leader', leader ?? 'none'],
  ]
}

function watchersOf(servers: readonly SeenServer[]): string {
  const reporting = servers.filter(({ silence, standing }) => silence === null && standing !== null)
  const all = reporting.reduce((sum, { standing }) => sum + standing!.watchers, 0)
  const slow = reporting.filter(({ standing }) => standing!.slowWatchers > 0)
  if (slow.length === 0) return count(all)
  return `${count(all)}, with slow watchers on ${names(slow.map(({ id, standing }) => `${id} (${count(standing!.slowWatchers)})`))}`
}
