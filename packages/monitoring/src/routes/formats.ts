// /formats: the data format of every group that this replica hosts, from which `coppice status` derives how far the
// cluster can be downgraded.
import { EARLIER_RELEASES, type GroupName, type Release } from '@coppice/protocol'
import type { ObservedServer } from '../observed-server.js'
import { sendJson, type Route } from '../http/route.js'

/**
 * The response of `/formats`.
 * @internal
 */
export interface Formats {
  /** The release at which this replica holds the formats, if any. */
  readonly hold?: Release | undefined
  /** The newest format of backup files that this replica, or the release that holds it, reads. Absent up to 0.9.0. */
  readonly backupFormat?: number
  /** A group that is still loading is left out. One that has value files is listed again, with its store's format. */
  readonly groups: readonly { readonly group: GroupName; readonly format: string }[]
}

const WITHOUT_BACKUP_FORMAT_3 = EARLIER_RELEASES.slice(0, EARLIER_RELEASES.indexOf('0.9.0') + 1)

export function formatsRoute(hosted: () => readonly ObservedServer[]): Route {
  return {
    for: 'readers',
    answer: ({ response }) => {
      const all = hosted().map((each) => ({ group: each.group, ...each.replica?.() }))
      const groups = all.flatMap(({ group, format: own, storeFormat }) =>
        [own, storeFormat].flatMap((format) => (format === undefined ? [] : { group, format })),
      )
      const hold = all[0]?.holdVersion
      const backupFormat = hold !== undefined && WITHOUT_BACKUP_FORMAT_3.includes(hold) ? 2 : 3
      sendJson(response, { hold, backupFormat, groups } satisfies Formats)
    },
  }
}
