// The facts about the API that a replica needs before it has loaded the rest of this package.

/**
 * The etcd release that the API reports by default. Clients check only for a minimum. With RejectOldCluster, etcd's Go
 * client refuses a server that is more than one minor release behind it. kubeadm 1.34 needs 3.5.24, and Kubernetes serves
 * lists from its cache from 3.5.13 on. Patroni chooses its URL prefix by the version, and uses /v3 from 3.4 on.
 */
export const DEFAULT_ETCD_VERSION = '3.7.0'

/** etcd names the version of a cluster and of its storage by the first release of their minor version. */
export function minorVersionOf(version: string): string {
  return version.replace(/\d+$/, '0')
}

/** The JSON paths of all methods, without the version prefix. A test checks that this list matches the method table. */
export const JSON_PATHS: readonly string[] = [
  ...['range', 'put', 'deleterange', 'txn', 'compaction'].map((name) => `/kv/${name}`),
  ...['grant', 'keepalive'].map((name) => `/lease/${name}`),
  ...['revoke', 'timetolive', 'leases'].flatMap((name) => [`/lease/${name}`, `/kv/lease/${name}`]),
  ...['campaign', 'proclaim', 'resign', 'leader', 'observe'].map((name) => `/election/${name}`),
  ...['status', 'alarm', 'defragment', 'hash', 'hashkv', 'snapshot', 'transfer-leadership'].map(
    (name) => `/maintenance/${name}`,
  ),
  '/watch',
  '/lock/lock',
  '/lock/unlock',
  '/cluster/member/list',
  ...['authenticate', 'status', 'enable', 'disable', 'user/changepw'].map((name) => `/auth/${name}`),
  ...['add', 'get', 'list', 'delete', 'grant', 'revoke'].flatMap((name) => [
    `/auth/user/${name}`,
    `/auth/role/${name}`,
  ]),
]
