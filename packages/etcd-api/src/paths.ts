// The facts about the API that a replica needs before it has loaded the rest of this package.

/**
 * The etcd release that the API reports by default. kubeadm 1.34 refuses releases below 3.5.24. Kubernetes serves lists
 * from its cache only from 3.5.13 on, because in earlier releases a progress notification could overtake events.
 */
export const DEFAULT_ETCD_VERSION = '3.5.33'

/** The JSON paths of all methods, without the version prefix. A test checks that this list matches the method table. */
export const JSON_PATHS: readonly string[] = [
  ...['range', 'put', 'deleterange', 'txn', 'compaction'].map((name) => `/kv/${name}`),
  ...['grant', 'keepalive'].map((name) => `/lease/${name}`),
  ...['revoke', 'timetolive', 'leases'].flatMap((name) => [`/lease/${name}`, `/kv/lease/${name}`]),
  ...['campaign', 'proclaim', 'resign', 'leader', 'observe'].map((name) => `/election/${name}`),
  ...['status', 'alarm', 'defragment', 'hash', 'hashkv', 'transfer-leadership'].map((name) => `/maintenance/${name}`),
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
