// Gives backups and security access to the cluster that the settings name.
import type { Operator } from '@coppice/server/internal/base'
import { groupsAt, HostsOneGroup, groupsEver } from '../groups/ask-groups.ts'
import { clusterIn, shareAddress } from './cluster-choice.ts'
import { configAddresses, withAdmin } from './context.ts'
import { httpWayTo } from './http-way.ts'
import type { Settings } from './settings.ts'

export function operatorOf(settings: Settings): Settings & Operator {
  const { config, data } = settings
  return {
    ...settings,
    inGroup: (group) => operatorOf({ ...settings, group }),
    isLocal: () => config === undefined || shareAddress({ addresses: config }, clusterIn(data)),
    configAddresses: () => configAddresses(settings),
    withAdmin: (withinMs, work) => withAdmin(settings, withinMs, work),
    httpWay: () => httpWayTo(settings),
    groups: (view) => groupsEver(settings, view),
    groupsAt: (server) =>
      groupsAt(settings, server).catch((error: unknown) =>
        error instanceof HostsOneGroup ? [] : Promise.reject(error),
      ),
  }
}
