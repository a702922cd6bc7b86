// What config servers say about themselves and the group: they know their own trouble best. Notes of
// replicas tell how a change of members goes on.
import { findCondition, type ConditionCode, type StatusCondition } from '@coppice/protocol'
import type { Finding } from './finding.js'
import type { LookedAt } from './looked.js'

/** `isTold`: what the config leader says about the group was found from outside, too. */
export function noteFindings({ state, servers }: LookedAt, isTold: boolean): Finding[] {
  return servers.flatMap(({ id, kind, status }) => {
    const { note = '', role } = status ?? {}
    const has = (code: ConditionCode): boolean => findCondition(status, code) !== undefined
    const differs = findCondition(status, 'state-differs')
    if (differs !== undefined) return [statesDiffer(id, differs, spareIn(servers))]
    const upgrade = findCondition(status, 'upgrade-failed')
    if (upgrade !== undefined) return [notUpgraded(upgrade)]
    if (kind !== 'config' || note === '') return []
    // These have findings of their own.
    if (has('no-leader') || has('not-formed') || (state !== undefined && has('unknown-store'))) return []
    if ((role === 'leader' && isTold) || state?.formerConfigServers.includes(id) === true) return []
    return [{ name: 'note', cause: `${id} says: ${note}`, effect: '', next: '' }]
  })
}

function spareIn(servers: LookedAt['servers']): string | undefined {
  return servers.find(({ status }) => status?.role === 'spare')?.id
}

const statesDiffer = (id: string, { message, server = 'ID' }: StatusCondition, spare = 'ID'): Finding => ({
  name: 'states-differ',
  cause: `${id} says: ${message}`,
  effect: 'the command goes by something that is not the same everywhere, and replicas answer reads differently',
  next:
    'run it under "coppice dev --machine" or in a test with startEmbedded: the error names the place. When the mended machine runs, ' +
    `let a new replica learn the state in place of each that differs: coppice replica replace ${server} ${spare}`,
})

const notUpgraded = ({ message }: StatusCondition): Finding => ({
  name: 'upgrade',
  cause: message,
  effect: 'Commands and state are those of the version before',
  next:
    '"coppice events" has the error. Then mend it by one more version of the machine, whose "upgrade" has the step that ' +
    'failed anew: coppice restart',
})
