// F6: at a standby, the reads that their caller has marked as serializable may come from the standby's own copy.
import type { GroupAccess } from '@coppice/replica/server'
import type { TxnRequest } from '@coppice/vkv/etcd'

/** As in etcd, a transaction is serializable if all its steps are such reads. */
export function mayBeStale(access: Pick<GroupAccess, 'isStandby'>, { success, failure }: TxnRequest): boolean {
  const first = success[0] ?? failure[0]
  if (first?.requestRange?.serializable !== true || !access.isStandby()) return false
  return [...success, ...failure].every(({ requestRange }) => requestRange?.serializable === true)
}
