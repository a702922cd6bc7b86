// Enrols a host in a cluster. The host verifies that the config server has the expected CA, and only then sends its
// join secret and requests certificates.
import type { ConfigServerEntry, NodeId } from '@coppice/protocol'
import { Credentials } from '@coppice/runtime'
import { askFirst, askServer } from '../ask.ts'
import type { ServerName } from '../ca/authority.ts'
import { storeClientTrust, trustItemsSchema } from '../settings/client-trust.ts'
import { newRequest } from '../x509/request.ts'

/** The time to wait for a cluster that is starting or failing over. */
const TIMEOUT_MS = 30_000

/** The parsed form of the join line that `coppice init` printed. */
export interface JoinLine {
  /** host:port of config servers. */
  readonly configServers: readonly string[]
  /** The fingerprints (`sha256:…`) of the CAs that the joining host trusts. */
  readonly ca: readonly string[]
  /** The join secret, which starts with `join-`. */
  readonly secret: string
}

/** A server that needs a certificate. */
export interface NewServer {
  readonly role: ServerName['role']
  /** The host names or IP addresses at which the server listens. */
  readonly hosts: readonly string[]
}

/** The result of an enrolment. */
export interface Enrolled {
  /** Random name of the cluster, as in certificates. */
  readonly cluster: string
  /** The ids that were assigned to the new servers, in the order of the request. */
  readonly ids: readonly NodeId[]
  readonly configServers: readonly Pick<ConfigServerEntry, 'id' | 'address'>[]
}

/**
 * Obtains certificates for the servers of this host, and writes them into their data directories. `dataDirOf` returns
 * the directory of the server with an id. `before` must resolve before the config server at an address is asked.
 */
export async function enrol(
  { configServers, ca, secret }: JoinLine,
  servers: readonly NewServer[],
  dataDirOf: (id: NodeId) => string,
  before?: (address: string) => Promise<void>,
): Promise<Enrolled> {
  const requests = await Promise.all(servers.map(() => newRequest()))
  const question = {
    secret,
    servers: servers.map(({ role, hosts }, i) => ({ role, hosts, request: requests[i]!.request })),
  }
  const ask = async (address: string) => {
    await before?.(address)
    return askServer(address, { ca }, '/join', question)
  }
  const answer = await askFirst(configServers, ask, TIMEOUT_MS)
  const { cluster, roots, door: authMode } = answer
  const clientTrust = trustItemsSchema.parse(answer.clientTrust ?? [])
  answer.servers.forEach(({ id, chain }, i) => {
    storeClientTrust(dataDirOf(id), clientTrust)
    Credentials.write(dataDirOf(id), { key: requests[i]!.key, chain, roots, authMode })
  })
  const voters = answer.configServers.map(({ id, address }) => ({ id, address }))
  return { cluster, ids: answer.servers.map(({ id }) => id), configServers: voters }
}
