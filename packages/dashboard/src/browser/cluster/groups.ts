// One row for each group of the cluster, with a link to that group's dashboard.
import type { ClusterLook } from '../api/cluster-api.js'
import { byId, list, make, say } from '../base/dom.js'
import { names } from '../base/text.js'

const table = byId<HTMLTableElement>('groups')

export function showGroups({ group: shown, groups }: ClusterLook): void {
  byId('groups-unknown').hidden = groups.length > 0
  table.hidden = groups.length === 0
  list(
    table.tBodies[0]!,
    groups,
    ({ group }) => group,
    ({ group }) => {
      const attributes = {
        href: `?${new URLSearchParams({ group })}`,
        'aria-current': group === shown ? 'page' : undefined,
      }
      const cells = ['Primary', 'Members up', 'Spares', 'State'].map((name) => make('td', { 'data-name': name }))
      return make('tr', {}, make('th', { scope: 'row' }, make('a', attributes, group)), ...cells)
    },
    (row, { members, wanted, up, eligible }) => {
      const serving = members.filter((id) => up.includes(id)).length
      const state = stateOf(serving, members.length, wanted)
      row.classList.toggle('gone', state !== 'healthy')
      const values = [
        members[0] ?? 'none',
        `${serving} of ${wanted}`,
        eligible.length === 0 ? 'none' : names(eligible),
        state,
      ]
      for (const [i, value] of values.entries()) say(row.cells[i + 1]!, value)
    },
  )
}

function stateOf(serving: number, members: number, wanted: number): string {
  if (members === 0) return 'not formed yet'
  if (serving < members) return 'writes are paused'
  return serving < wanted ? 'degraded' : 'healthy'
}
