// One step of the rotation of a cluster's CA, with the checks that keep it from locking clients out.
import type { ConfigState } from '@coppice/protocol'
import { EXIT, ExitError } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { configStateOf, type Operator } from '../../base/operator.ts'
import type { Replacement } from '../authority/ca/replace-authority.ts'
import { ownCredentials } from '../own-credentials.ts'
import { urlOf } from '../tokens/cluster-url.ts'
import { oldCaClients, oldCaTable } from './old-ca-clients.ts'

export interface RotateFlags {
  readonly dropOld?: boolean
  readonly force?: boolean
  readonly without?: readonly string[]
}

/** `cas` has the fingerprints of the CAs that are trusted afterwards, and `missing` describes each server that lags. */
export async function rotateCa(
  operator: Operator,
  { dropOld = false, force = false, without }: RotateFlags,
): Promise<Replacement & { url: string }> {
  const credentials = ownCredentials(operator)
  if (credentials?.name.role !== 'config')
    throw new ExitError(
      EXIT.usage,
      `--data: ${operator.data} is not the directory of a config server with a certificate; the CA is stored only on the hosts of config servers`,
    )
  const { replaceAuthority } = await import('../authority/ca/replace-authority.ts')
  const state = await configStateOf(operator)
  const known = [...state.configServers, ...state.servers].map(({ id }) => id)
  // An unknown id causes only a warning, because an idle config server has a certificate although the config service
  // does not list that server.
  for (const id of without ?? [])
    if (!known.includes(id)) note(`${id} is not a registered server; it is excluded from the new CA anyway`)
  const [, pending] = credentials.rootFingerprints
  if (dropOld && !force && pending !== undefined) await refuseLockOut(operator, state, pending, without)
  const step = { do: dropOld ? ('drop-old' as const) : ('begin' as const), without }
  const { cas, missing } = await replaceAuthority(credentials, state, step, note).catch(({ message }: Error) => {
    throw new ExitError(EXIT.conditionNotMet, message)
  })
  const newest = cas.at(-1)!
  const url = urlOf(
    state.configServers.map(({ address }) => address),
    { rootFingerprints: [newest] },
    operator.group,
  )
  return { url, cas, missing }
}

/** Throws while a connected client has not shown that it trusts the new CA. */
async function refuseLockOut(
  operator: Operator,
  state: ConfigState,
  newCa: string,
  without?: readonly string[],
): Promise<void> {
  // A server that does not answer at all is reported by the rotation itself.
  const { clients, unchecked } = await oldCaClients(operator, state, newCa, without)
  for (const why of unchecked) note(`its clients were not checked: ${why}`)
  const connected = clients.filter((client) => client.connected)
  if (connected.length === 0 && clients.length > 0)
    note(`These clients are not connected now, but may still need the old CA:\n${oldCaTable(clients)}`)
  if (connected.length === 0) return
  note(oldCaTable(connected))
  throw new ExitError(
    EXIT.conditionNotMet,
    'the clients above may still need the old CA and would fail to reconnect. Restart them with the new URL, or use --force',
  )
}
