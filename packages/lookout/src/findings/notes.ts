// What config servers say about themselves and the group: they know their own trouble best. Notes of
// replicas tell how a change of members goes on.
import { NO_LEADER_KNOWN, STATE_DIFFERS, STORE_NOT_KNOWN, UPGRADE_FAILED } from '@coppice/protocol'
import type { Finding } from './finding.js'
import type { LookedAt } from './looked.js'

/** `isTold`: what the config leader says about the group was found from outside, too. */
export function noteFindings({ state, servers }: LookedAt, isTold: boolean): Finding[] {
  return servers.flatMap(({ id, kind, status }) => {
    const { note = '', role } = status ?? {}
    if (kind === 'replica' && note.includes(STATE_DIFFERS)) return [statesDiffer(id, note, spareIn(servers))]
    if (kind === 'replica' && note.includes(UPGRADE_FAILED)) return [notUpgraded(note)]
    if (kind !== 'config' || note === '') return []
    // These have findings of their own.
    if (note.startsWith(NO_LEADER_KNOWN) || (state !== undefined && note.includes(STORE_NOT_KNOWN))) return []
    if ((role === 'leader' && isTold) || state?.formerConfigServers.includes(id) === true) return []
    return [{ name: 'note', cause: `${id} says: ${note}`, effect: '', next: '' }]
  })
}

function spareIn(servers: LookedAt['servers']): string | undefined {
  return servers.find(({ status }) => status?.role === 'spare')?.id
}

const statesDiffer = (id: string, note: string, spare = 'ID'): Finding => ({
  name: 'states-differ',
  cause: `${id} says: ${note.slice(note.indexOf(STATE_DIFFERS))}`,
  effect: 'the command goes by something that is not the same everywhere, and replicas answer reads differently',
  next:
    'run it under "coppice dev --machine" or in a test with startEmbedded: the error names the place. When the mended machine runs, ' +
    `let a new replica learn the state in place of each that differs: coppice replica replace ${differingIn(note)} ${spare}`,
})

const notUpgraded = (note: string): Finding => ({
  name: 'upgrade',
  cause: note.slice(note.indexOf(UPGRADE_FAILED)),
  effect: 'Commands and state are those of the version before',
  next:
    '"coppice events" has the error. Then mend it by one more version of the machine, whose "upgrade" has the step that ' +
    'failed anew: coppice restart',
})

/** The first of those that the note names. */
function differingIn(note: string): string {
  return new RegExp(`${STATE_DIFFERS} that of ([^,]+),`).exec(note)?.[1] ?? 'ID'
}
