// The summary at the top of the dashboard: overall health, the primary, and the last write pause.
import type { ClusterLook, SeenServer } from '../api/cluster-api.ts'
import { byId, list, make, say, showFacts } from '../base/dom.ts'
import { longestRecentPause } from './pause.ts'
import { count, duration, figure, moment, names } from '../base/text.ts'

const box = byId('verdict')
const MARKS = { good: '✓', warn: '▲', bad: '✕' }

interface Verdict {
  readonly kind: keyof typeof MARKS
  /** The short form, for the top of every view. */
  readonly state: string
  readonly headline: string
}

/** Returns the symbol for the cluster's health. */
export function showVerdict(look: ClusterLook, writesPerSecond: number | undefined): string {
  showFacts(byId('facts'), look.isGroupUnknown ? [] : factsOf(look, writesPerSecond))
  return show(verdictOf(look), look.problems)
}

/** Replaces the summary while there are no updates. Returns the symbol for that. */
export function showNoVerdict(reason: string): string {
  showFacts(byId('facts'), [])
  return show({ kind: 'bad', state: 'No connection', headline: 'The state of the cluster is unknown' }, [reason])
}

function show({ kind, state, headline }: Verdict, problems: readonly string[]): string {
  box.className = byId('health').className = kind
  say(box.querySelector('.mark')!, MARKS[kind])
  say(byId('headline'), headline)
  say(byId('health'), `${MARKS[kind]} ${state}`)
  list(
    byId('problems'),
    problems,
    (problem) => problem,
    (problem) => make('li', {}, problem),
  )
  return MARKS[kind]
}

function verdictOf({ group, isGroupUnknown, members, servers, problems, failureTolerance }: ClusterLook): Verdict {
  const warning = (headline: string): Verdict => ({ kind: 'warn', state: 'Needs attention', headline })
  if (isGroupUnknown) return { kind: 'bad', state: 'Unknown group', headline: `The group ${group} is unknown` }
  const [primary] = members
  if (primary === undefined) return warning('The group has not formed yet')
  const seen = servers.find(({ id, kind }) => kind === 'replica' && id === primary)
  if (seen === undefined || seen.silence !== null)
    return {
      kind: 'bad',
      state: 'Writes are paused',
      headline: `The primary ${primary} does not answer: writes are paused`,
    }
  if (seen.status?.role !== 'primary') return warning(`${primary} is becoming the primary: writes are paused`)
  if (problems.length > 0 || failureTolerance?.isLow === true)
    return warning(`${primary} is the primary, and the cluster needs attention`)
  return { kind: 'good', state: 'Healthy', headline: `Healthy: ${primary} is the primary` }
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
      pause === undefined
        ? 'unknown'
        : `${duration(pause.writePauseMs!)} (${pause.cause === 'restore' ? 'repair' : pause.cause}, epoch ${pause.epoch})`,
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
