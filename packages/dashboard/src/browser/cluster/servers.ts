// One row for each server, with its role and its replication lag.
import type { ClusterLook, ClusterUpdate, SeenServer } from '../api/cluster-api.ts'
import { byId, list, make, report, say } from '../base/dom.ts'
import { bytes, count, duration } from '../base/text.ts'
import { offer, type Action } from '../base/actions.ts'
import { post, shownIn, urlOf } from '../base/requests.ts'
import { isStillTrue, type ServerAction } from './server-notice.ts'

const table = byId<HTMLTableElement>('servers')
/** The columns between a server's name and its actions, each with its class. */
const CELLS = [
  ['Role', 'role'],
  ['Address', 'address'],
  ['Lag', 'number'],
  ['Lease', 'number'],
  ['Disk free', 'number'],
  ['Status', 'says'],
] as const
type Cells = Partial<Record<(typeof CELLS)[number][0], string>>

const done = byId('done')
let latest: ClusterLook
/** The action whose outcome is shown, and the time of that outcome. */
let shown: (ServerAction & { readonly at: number }) | undefined

async function perform(what: Action, id: string): Promise<void> {
  const before = latest
  shown = undefined
  const isDone = await shownIn(done, post(urlOf('page/do'), { what, id }))
  shown = { what, id, isDone, before, at: performance.now() }
}

export function showServers(look: ClusterUpdate): void {
  latest = look
  if (shown !== undefined && !isStillTrue(shown, look, performance.now() - shown.at)) {
    shown = undefined
    report(done, '')
  }
  const { from, members, servers } = look
  table.classList.toggle('read-only', !from.canBreak)
  byId('try').hidden = !from.canBreak
  const primary = servers.find(({ id, kind }) => kind === 'replica' && id === members[0])
  const lag = primary?.silence === null ? primary.standing?.lag : undefined
  list(
    table.tBodies[0]!,
    [...servers].sort((x, y) => rank(look, x) - rank(look, y) || (x.id < y.id ? -1 : 1)),
    ({ kind, address }) => `${kind} ${address}`,
    () => {
      const cells = CELLS.map(([name, classes]) => make('td', { 'data-name': name, class: classes }))
      return make('tr', {}, make('th', { scope: 'row' }), ...cells, make('td', { class: 'actions' }))
    },
    (row, server) => {
      const isPrimary = server.kind === 'replica' && server.id === members[0]
      row.classList.toggle('gone', server.silence !== null)
      row.classList.toggle('leads', isPrimary)
      const values = cellsOf(server, look, lag)
      say(row.cells[0]!, server.id === '' ? server.address : server.id)
      for (const [i, [name]] of CELLS.entries()) say(row.cells[i + 1]!, values[name] ?? '')
      const { id } = server
      if (from.canBreak) offer(row.cells[CELLS.length + 1]!, actionsOf(server, look), id, (what) => perform(what, id))
    },
  )
}

/** Without updates, nothing is known about any server. */
export function showServersUnknown(): void {
  for (const row of table.tBodies[0]!.rows) {
    row.classList.remove('leads')
    for (const [i, [name]] of CELLS.entries())
      if (name !== 'Address') say(row.cells[i + 1]!, name === 'Status' ? 'unknown' : '')
  }
}

function actionsOf({ id, kind, silence }: SeenServer, { members }: ClusterLook): Action[] {
  if (silence !== null) return ['resume']
  return kind === 'replica' && members.indexOf(id) > 0 ? ['handover', 'kill', 'pause'] : ['kill', 'pause']
}

function rank({ members }: ClusterLook, { id, kind }: SeenServer): number {
  if (kind === 'config') return 100
  const place = members.indexOf(id)
  return place < 0 ? 99 : place
}

function cellsOf(
  { kind, id, address, zone, status, silence }: SeenServer,
  { members }: ClusterLook,
  lag: Readonly<Record<string, number>> | undefined,
): Cells {
  const place = zone === undefined ? '' : `, zone ${zone}`
  if (silence !== null)
    return { Role: `${roleOf(kind, members.includes(id))}${place}`, Address: address, Status: silence }
  const { role, lease, freeDiskBytes, note, standbyLagMs, uptimeMs, version } = status!
  const label = role === 'leader' ? 'config leader' : role === 'configsvc' ? 'config server' : role
  // The lag of a member is measured by the primary.
  const entries = kind === 'config' || lag?.[id] === undefined ? '' : count(lag[id])
  return {
    Role: `${standbyLagMs === undefined ? label : 'standby'}${place}`,
    Address: address,
    Lag: standbyLagMs === undefined ? entries : duration(standbyLagMs),
    Lease: kind === 'config' || role === 'spare' ? '' : lease === 'none' ? 'none' : duration(lease),
    'Disk free': freeDiskBytes === undefined ? '' : bytes(freeDiskBytes),
    Status: note === '' ? `up for ${duration(uptimeMs)}, version ${version}` : note,
  }
}

function roleOf(kind: SeenServer['kind'], isMember: boolean): string {
  return kind === 'config' ? 'config server' : isMember ? 'member' : 'spare'
}
