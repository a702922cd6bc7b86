// The etcd methods that are not supported because a `coppice` command does the same job. The error for each method
// tells the user which command to run.
import { Code, EtcdError } from '../errors.ts'

/**
 * Each row has a gRPC method of the package etcdserverpb, the method's JSON path, and advice on what to use instead.
 */
const UNSUPPORTED: readonly (readonly [string, string, string])[] = [
  ['Cluster/MemberAdd', '/cluster/member/add', '"coppice replica add" makes a spare a member'],
  ['Cluster/MemberPromote', '/cluster/member/promote', '"coppice host promote" gives a standby a vote'],
  ['Cluster/MemberRemove', '/cluster/member/remove', '"coppice replica remove" makes a member a spare'],
  ['Cluster/MemberUpdate', '/cluster/member/update', '"coppice run --listen" gives a server another address'],
  ['Maintenance/Downgrade', '/maintenance/downgrade', '"coppice status" shows the versions that the servers run'],
]

export const UNSUPPORTED_PATHS: readonly string[] = UNSUPPORTED.map(([, path]) => path)

/** `name` is a gRPC path or a JSON path. */
export function unsupported(name: string): EtcdError {
  const found = UNSUPPORTED.find(([grpc, path]) => name === `/etcdserverpb.${grpc}` || name === path)
  const alternative = found?.[2] ?? '"coppice --help" lists the commands that manage a cluster'
  return new EtcdError(Code.UNIMPLEMENTED, `Coppice does not implement ${name.slice(0, 200)}: ${alternative}`)
}
