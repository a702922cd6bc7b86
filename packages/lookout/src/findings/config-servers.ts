// Config servers that are missing, and what the others can still do.
import { findCondition, type ConfigState } from '@coppice/protocol'
import { listOf, type Finding } from './finding.js'
import { emptyConfigServers } from './lost-data.js'
import { byRemedy, countOf, countWords, missingWords, reasonsOf, remedyOf, type Seen, type StartedBy } from './seen.js'

const NAME = 'config-servers'
const WITHOUT_THEM =
  'clients that know it go on, and writes are taken as long as all its members are up. But no failed member is replaced, ' +
  'and a client that starts now does not find the group'
const ELECTION: Finding = {
  name: NAME,
  cause: 'no config server leads: an election is under way',
  effect: '',
  next: 'Look again in a few seconds',
}

export function configServerFindings(
  { configServers, members }: ConfigState,
  seen: readonly Seen[],
  by: StartedBy,
): Finding[] {
  const ids = configServers.map(({ id }) => id)
  const count = countOf(ids, seen, emptyConfigServers(seen))
  const { up, gone } = count
  const needed = Math.floor(ids.length / 2) + 1
  if (up.length < needed) {
    return [
      {
        name: NAME,
        cause: `the config service is stopped: ${countWords(count, 'config server')}, ${needed} are needed. ${missingWords(count, seen)}`,
        effect:
          'Until that is mended no failed member is replaced, no change of members is possible, and no lease is renewed: writes go on, and ' +
          `reads that ask all members, as long as ${listOf(members)} all stay up`,
        next: remedyOf(gone, needed - up.length, 'configsvc', by, seen),
      },
    ]
  }
  if (gone.length > 0) {
    const spare = up.length - needed
    const left = spare === 0 ? 'none more may fail' : `${spare} more may fail`
    return byRemedy(gone, seen).map((some) => ({
      name: NAME,
      cause: `${listOf(some)} ${some.length === 1 ? 'does' : 'do'} not answer${reasonsOf(some, seen)}`,
      effect: `${countWords(count, 'config server')}, which is enough, but ${left}`,
      next: remedyOf(some, some.length, 'configsvc', by, seen),
    }))
  }
  if (seen.some(({ role }) => role === 'leader')) return []
  return [ELECTION]
}

/** One that has no vote any more, and still runs. */
export function removedConfigServers({ formerConfigServers }: ConfigState, seen: readonly Seen[]): Finding[] {
  return seen
    .filter(({ id, kind, role }) => kind === 'config' && role !== 'unreachable' && formerConfigServers.includes(id))
    .map(({ id }) => ({
      name: 'removed',
      cause: `${id} was removed from the config servers, and still runs`,
      effect: 'It has no vote, and nobody needs it',
      next: `Stop ${id} for good, and take its address out of --config, COPPICE_URL and coppice.json`,
      isAdvice: true,
    }))
}

/** Nobody tells how the group is. */
export function unknownGroup(all: readonly Seen[], by: StartedBy): Finding[] {
  const seen = all.filter(({ kind }) => kind === 'config')
  const silent = seen.filter(({ role }) => role === 'unreachable').map(({ id }) => id)
  const next = remedyOf(silent, silent.length, 'configsvc', by, seen)
  if (seen.some(({ role }) => role === 'leader'))
    return [
      {
        name: NAME,
        cause: 'the config servers do not know this group',
        effect: 'It begins once as many replicas have registered as it shall have members',
        next: 'Start the replicas, or correct the name in --group',
      },
    ]
  if (silent.length === 0) return [ELECTION]
  if (seen.some((each) => findCondition(each, 'no-leader') !== undefined))
    return [
      {
        name: NAME,
        cause: `no config server leads, for that needs a majority of them. Missing: ${silent.join(', ')}${reasonsOf(silent, seen)}`,
        effect: `That does not stop the group: ${WITHOUT_THEM}`,
        next: `${next}. If they run at other addresses now, start all with --peers ID=HOST:PORT,…`,
      },
    ]
  if (silent.length < seen.length)
    return [
      {
        name: NAME,
        cause: `no config server leads, and a new cluster needs all of them once. Missing: ${silent.join(', ')}${reasonsOf(silent, seen)}`,
        effect: 'Until then there is no group',
        next,
      },
    ]
  return [
    {
      name: NAME,
      cause: `no config server answers, so it is not known how the group is${reasonsOf(silent, seen)}`,
      effect: `That does not stop it: ${WITHOUT_THEM}`,
      next,
    },
  ]
}
