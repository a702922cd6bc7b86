// The dials of the clients that run inside a replica's process. They reach that replica in memory, and carry the
// process's list of servers.
import type { ServerList } from '@coppice/protocol'
import type { Channel, Dial } from '@coppice/runtime'
import { wsTransport } from '@coppice/runtime/server'
import type { GroupAccess, HostReplicaOptions, SharedHost } from '../options.ts'

/** `host` returns the resources of the process. It is first called when a client connects. */
export function internalDials(
  { id, group, transport = wsTransport }: HostReplicaOptions,
  configServers: ServerList['configServers'],
  host: () => SharedHost,
): Pick<GroupAccess, 'dial' | 'dialAsServer' | 'dialWithTls'> {
  const servers: ServerList = { configServers, localReplica: (of) => (of === group ? host().reached : undefined) }
  const dialSelf = (address: string, asServer: boolean): Channel | undefined =>
    address === host().reached ? host().connectLocally?.(asServer) : undefined
  const dialAsServer: Dial = (address) =>
    dialSelf(address, true) ?? transport.dialAsServer?.(address) ?? transport.dial(address)
  const dialWithTls: Dial = (address) =>
    dialSelf(address, true) ?? transport.dialWithTls?.(address) ?? dialAsServer(address)
  const dial: Dial = (address) => {
    // Do not fall back to the replica's own certificate, because that would give these clients unrestricted access.
    if (transport.dialForCallers === undefined)
      throw new Error(`the transport of ${id} cannot open connections on behalf of callers`)
    return dialSelf(address, false) ?? transport.dialForCallers(address)
  }
  return {
    dial: Object.assign(dial, { servers }),
    dialAsServer: Object.assign(dialAsServer, { servers, clock: transport.dial.clock }),
    dialWithTls: Object.assign(dialWithTls, { servers }),
  }
}
