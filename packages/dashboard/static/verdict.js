// The summary at the top of the dashboard: overall health, the primary, and the last write pause.
import { list, make, say } from './dom.js'
import { longestRecentPause } from './pause.js'
import { count, duration, figure, moment, names } from './text.js'

const box = document.querySelector('#verdict')
const MARKS = { good: '✓', warn: '▲', bad: '✕' }

export function showVerdict(look, writesPerSecond) {
  const { kind, headline } = verdictOf(look)
  if (box.className !== kind) box.className = kind
  say(box.querySelector('.mark'), MARKS[kind])
  say(document.querySelector('#headline'), headline)
  const title = `${MARKS[kind]} ${headline} – Coppice`
  if (document.title !== title) document.title = title
  list(
    document.querySelector('#problems'),
    look.problems,
    (problem) => problem,
    (problem) => make('li', {}, problem),
  )
  list(
    document.querySelector('#facts'),
    factsOf(look, writesPerSecond),
    ([name]) => name,
    ([name]) => make('div', {}, make('dt', {}, name), make('dd')),
    (child, [, value]) => say(child.lastChild, value),
  )
}

function verdictOf({ members, servers, problems }) {
  const [primary] = members
  if (primary === undefined) return { kind: 'warn', headline: 'The group has not formed yet' }
  const seen = servers.find(({ id, kind }) => kind === 'replica' && id === primary)
  if (seen === undefined || seen.silence !== null)
    return { kind: 'bad', headline: `The primary ${primary} does not answer: writes are paused` }
  if (seen.status.role !== 'primary')
    return { kind: 'warn', headline: `${primary} is becoming the primary: writes are paused` }
  if (problems.length > 0)
    return { kind: 'warn', headline: `${primary} is the primary, and the cluster needs attention` }
  return { kind: 'good', headline: `Healthy: ${primary} is the primary` }
}

function factsOf({ atMs, epoch, epochs, members, leader, servers }, writesPerSecond) {
  const begun = epochs[0]?.atMs ?? null
  const pause = longestRecentPause(epochs)
  const since = begun === null ? '' : ` since ${moment(begun, atMs)}, for ${duration(atMs - begun)}`
  return [
    ['Primary', members[0] ?? 'none'],
    ['Other members', members.length < 2 ? 'none' : names(members.slice(1))],
    ['Epoch', epoch === null ? 'unknown' : `${epoch}${since}`],
    [
      'Last write pause',
      pause === undefined ? 'unknown' : `${duration(pause.writePauseMs)} (${pause.cause}, epoch ${pause.epoch})`,
    ],
    ['Writes', writesPerSecond === undefined ? '…' : `${figure(writesPerSecond)}/s`],
    ['Watchers', watchersOf(servers)],
    ['Config leader', leader ?? 'none'],
  ]
}

function watchersOf(servers) {
  const reporting = servers.filter(({ silence, standing }) => silence === null && standing !== null)
  const all = reporting.reduce((sum, { standing }) => sum + standing.watchers, 0)
  const slow = reporting.filter(({ standing }) => standing.slowWatchers > 0)
  if (slow.length === 0) return count(all)
  return `${count(all)}, with slow watchers on ${names(slow.map(({ id, standing }) => `${id} (${count(standing.slowWatchers)})`))}`
}
