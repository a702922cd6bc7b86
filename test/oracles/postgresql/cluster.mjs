// The Coppice cluster through which the PostgreSQL nodes coordinate: "coppice dev" with three replicas and a spare.
import { join } from 'node:path'
import { Host } from '../../kit/host.ts'

/** Resolves when the cluster accepts writes. Replicas listen from `port` + 11 on. */
export async function startCluster({ dir, port }) {
  const dev = Host.dev(join(dir, 'coppice'))
  // Patroni needs the cluster while it stops, so Ctrl-C must not reach the cluster.
  dev.detached = true
  await dev.start(['--port', String(port), '--replicas', '3', '--spares', '1'])
  return { dev, etcd: dev.clusterJson.replicas.map(({ address }) => address), stop: () => dev.stop('SIGINT') }
}
