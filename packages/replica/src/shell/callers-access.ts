// The way to the group for those who speak another protocol at this replica's port, as long as it runs.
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
        // By its own certificate it would do for them whatever they ask.
        if (dialForCallers === undefined) throw new Error(`the transport of ${id} speaks for no callers`)
        return dialForCallers(address)
      },
      atEnd: (run) => void this.#atEnd.push(run),
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.#atEnd.map((run) => run()))
  }
}
