// One row for each server, with its role and its replication lag.
import { list, make, say } from './dom.js'
import { bytes, count, duration } from './text.js'
import { actionsFor } from './actions.js'

const table = document.querySelector('#servers')
const CELLS = [
  ['role', 'td', undefined],
  ['behind', 'td', 'lag', 'number'],
  ['lease', 'td', 'lease', 'number'],
  ['disk', 'td', 'disk free', 'number'],
  ['says', 'td', undefined, 'says'],
]

export function showServers(look) {
  const { from, members, servers } = look
  table.classList.toggle('read-only', !from.canBreak)
  document.querySelector('#try').hidden = !from.canBreak
  const primary = servers.find(({ id, kind }) => kind === 'replica' && id === members[0])
  const lag = primary?.silence === null ? primary.standing?.lag : undefined
  list(
    table.tBodies[0],
    [...servers].sort((x, y) => rank(look, x) - rank(look, y) || (x.id < y.id ? -1 : 1)),
    ({ kind, address }) => `${kind} ${address}`,
    ({ address }) => {
      const cells = CELLS.map(([, tag, name, classes]) => make(tag, { 'data-name': name, class: classes }))
      return make('tr', {}, make('th', { scope: 'row', title: address }), ...cells, make('td', { class: 'actions' }))
    },
    (row, server) => {
      const isPrimary = server.kind === 'replica' && server.id === members[0]
      row.classList.toggle('gone', server.silence !== null)
      row.classList.toggle('leads', isPrimary)
      const values = cellsOf(server, look, lag)
      say(row.cells[0], server.id === '' ? server.address : server.id)
      for (const [i, [name]] of CELLS.entries()) say(row.cells[i + 1], values[name])
      if (from.canBreak) actionsFor(row.cells[CELLS.length + 1], server, isPrimary, members.includes(server.id))
    },
  )
}

function rank({ members }, { id, kind }) {
  if (kind === 'config') return 100
  const place = members.indexOf(id)
  return place < 0 ? 99 : place
}

function cellsOf({ kind, id, zone, status, silence }, { members }, lag) {
  const place = zone === undefined ? '' : `, zone ${zone}`
  if (silence !== null)
    return { role: `${roleOf(kind, members.includes(id))}${place}`, behind: '', lease: '', disk: '', says: silence }
  const { role, lease, freeDiskBytes, note, uptimeMs, version } = status
  const label = { leader: 'config leader', configsvc: 'config server' }[role] ?? role
  return {
    role: `${label}${place}`,
    // The lag is measured by the primary.
    behind: kind === 'config' || lag?.[id] === undefined ? '' : count(lag[id]),
    lease: kind === 'config' || role === 'spare' ? '' : lease === 'none' ? 'none' : duration(lease),
    disk: freeDiskBytes === undefined ? '' : bytes(freeDiskBytes),
    says: note === '' ? `up for ${duration(uptimeMs)}, version ${version}` : note,
  }
}

function roleOf(kind, isMember) {
  return kind === 'config' ? 'config server' : isMember ? 'member' : 'spare'
}
