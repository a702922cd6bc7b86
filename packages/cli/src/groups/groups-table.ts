// Formats the status of a cluster's groups, one row per group.
import type { GroupStats, GroupName } from '@coppice/protocol'
import { table } from '../base/output.ts'

export function groupsTable(groups: ReadonlyMap<GroupName, GroupStats>): string {
  const rows = [...groups].map(([name, { epoch, wanted, serving, silent, spares, hasPrimary, isFull }]) => [
    name,
    epoch,
    `${serving} of ${wanted}`,
    silent,
    spares,
    // A write needs every member.
    hasPrimary === 0 || silent > 0 ? 'no' : isFull ? 'no (out of space)' : 'yes',
  ])
  return table(['group', 'epoch', 'members', 'silent', 'spares', 'accepts writes'], rows)
}
