// Runs the replicas of a cluster in this process while a fixture is written, because they restart several times. They take
// snapshots early and keep no log before them, so the fixture stays small.
import { createLogger } from '@coppice/runtime/server'
import { startVkvReplica } from '@coppice/vkv/server'
import { until } from '../../kit/index.mjs'

export class FixtureReplicas {
  #cluster
  #historyBytes
  #running = []

  constructor(cluster, historyBytes) {
    this.#cluster = cluster
    this.#historyBytes = historyBytes
  }

  /** The config server starts last, so that no member is left out and then copies the state into other files. */
  async restart() {
    const { admin, configServers, replicas } = this.#cluster
    await this.stop()
    for (const replica of replicas) this.#running.push(await this.#start(replica))
    await configServers[0].start()
    await until('three members', async () => {
      const statuses = await Promise.all(replicas.map(({ address }) => admin.status(address, 'replica')))
      return (
        statuses
          .map(({ role }) => role)
          .sort()
          .join() === 'backup,backup,primary'
      )
    })
  }

  /** Also kills the cluster's own processes. */
  async stop() {
    await Promise.all(this.#cluster.processes.map((server) => server.kill()))
    await Promise.all(this.#running.splice(0).map((replica) => replica.stop()))
  }

  #start({ id, address, dataDir, events }) {
    return startVkvReplica({
      id,
      group: 'main',
      listen: address,
      configServers: this.#cluster.configServers.map((server) => ({ id: server.id, address: server.address })),
      dataDir,
      logger: createLogger({ id, role: 'replica', write: (line) => events.push(JSON.parse(line)) }),
      historyBytes: this.#historyBytes,
      valueCacheBytes: 0,
      snapshotEveryBytes: 2 ** 20,
      minLogBytesKept: 0,
    })
  }
}
