// The switch between the groups of the cluster, and one row for each of them.
import type { ClusterLook } from '../api/cluster-api.ts'
import { byId, list, make, say } from '../base/dom.ts'
import { names } from '../base/text.ts'

const table = byId<HTMLTableElement>('groups')
const groupSwitch = byId<HTMLDetailsElement>('group-switch')

addEventListener('click', ({ target }) => (groupSwitch.open &&= groupSwitch.contains(target as Node)))
groupSwitch.addEventListener('keydown', ({ key }) => (groupSwitch.open &&= key !== 'Escape'))

export function showGroups({ group: shown, groups }: ClusterLook): void {
  const link = ({ group }: { group: string }): HTMLElement => {
    const made = make('a', { 'aria-current': group === shown ? 'page' : undefined }, group)
    // The other group opens in the view that is shown at the time of the choice.
    const aim = (): void => void (made.href = `?${new URLSearchParams({ group })}${location.hash}`)
    for (const event of ['pointerdown', 'click']) made.addEventListener(event, aim)
    aim()
    return made
  }
  groupSwitch.hidden = false
  say(groupSwitch.querySelector('summary')!, `Group ${shown}`)
  // The switch keeps its entries while no config leader lists the groups.
  if (groups.length > 0) list(groupSwitch.querySelector('div')!, groups, ({ group }) => group, link)
  byId('groups-unknown').hidden = groups.length > 0
  table.hidden = groups.length === 0
  list(
    table.tBodies[0]!,
    groups,
    ({ group }) => group,
    (entry) => {
      const cells = ['Primary', 'Members up', 'Spares', 'State'].map((name) => make('td', { 'data-name': name }))
      return make('tr', {}, make('th', { scope: 'row' }, link(entry)), ...cells)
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

export function showGroupsUnknown(): void {
  table.hidden = true
  byId('groups-unknown').hidden = false
}
