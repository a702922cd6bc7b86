// Lets other protocols that are served on this replica's port access the replica's group, for as long as the replica
// runs.
import { plainConnect } from '@coppice/runtime'
import { wsTransport } from '@coppice/runtime/server'
import type { GroupAccess, HostReplicaOptions } from './options.js'

export class CallersAccess {
  readonly #atEnd: (() => Promise<void>)[] = []

  within(
    { id, group, store, transport = wsTransport }: HostReplicaOptions,
    host: Pick<GroupAccess, 'door' | 'configServers' | 'whyNotReady' | 'backup' | 'audit'>,
  ): GroupAccess {
    const { dialForCallers } = transport
    return {
      id,
      group,
      clusterId: () => store.meta.clusterId,
      ...host,
      dialAsServer: transport.dial,
      connect: transport.connect ?? plainConnect,
      dial: (address) => {
        // Do not fall back to the replica's own certificate, because that would give these clients unrestricted access.
        if (dialForCallers === undefined)
          throw new Error(`the transport of ${id} cannot open connections on behalf of callers`)
        return dialForCallers(address)
      },
      atEnd: (run) => void this.#atEnd.push(run),
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.#atEnd.map((run) => run()))
  }
}
