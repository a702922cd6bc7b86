// Decides which cluster a command acts on. `config` and `data` each name a cluster, and the source with the highest
// precedence that has either one decides. A weaker source contributes nothing that belongs to another cluster.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { readMachine, readClusterFile } from '@coppice/server/internal/host'
import { credentialsIn } from '@coppice/server/internal/security'

export const DEFAULT_DATA_DIR = './coppice-data'

/** The addresses of the config servers, and the other parts of a cluster URL. */
export interface Cluster {
  readonly addresses: readonly string[]
  readonly group?: string
  readonly ca?: readonly string[] | undefined
  readonly addressMap?: Readonly<Record<string, string>>
  readonly proxy?: true
}

/** The cluster as the flags, the environment or coppice.json describe it. */
export interface Source {
  readonly config?: Cluster | undefined
  readonly data?: string | undefined
  readonly group?: string | undefined
  /** The cluster that this source's token is for, if that is not `config`. */
  readonly tokenCluster?: Cluster | undefined
  /** The name of a setting in this source, for errors. */
  nameOf(field: 'config' | 'data'): string
}

/**
 * A `client` talks to the cluster that either setting names. A `host` command acts on its data directory. A `replica`
 * keeps its data in one place and finds the config servers in another, so it takes each setting from any source.
 */
export type Actor = 'client' | 'host' | 'replica'

export interface ClusterChoice<S> {
  readonly config: Cluster | undefined
  readonly data: string | undefined
  readonly group: string | undefined
  /** The sources whose tokens may be sent to this cluster, weakest first. */
  readonly trusted: readonly S[]
}

/** `sources` are ordered from the weakest to the flags. Throws a usage error if one of them names two clusters. */
export function chooseCluster<S extends Source>(sources: readonly S[], actor: Actor): ClusterChoice<S> {
  const { config, data } = actor === 'host' ? ofHost(sources) : ofClient(sources, actor)
  const chosen = (): Cluster => config ?? clusterIn(data ?? DEFAULT_DATA_DIR)
  const isChosen = (cluster: Cluster): boolean => cluster === config || isSame(cluster, chosen())
  const isAboutChosen = (source: S): boolean => {
    const named = source.tokenCluster ?? source.config
    if (named !== undefined) return isChosen(named)
    // The address of a cluster may be new to the directory, so only another directory overrules it.
    return source.data === undefined || source.data === data || config !== undefined || isChosen(clusterIn(source.data))
  }
  const groupOf = ({ group, config: url }: S): string | undefined => {
    const isInForce = config === undefined ? url !== undefined && isChosen(url) : url === config
    return group ?? (actor !== 'host' && isInForce ? url?.group : undefined)
  }
  const group = sources.map(groupOf).findLast((each) => each !== undefined)
  return { config, data, group, trusted: sources.filter(isAboutChosen) }
}

type Place = Pick<Source, 'config' | 'data'>

function ofHost(sources: readonly Source[]): Place {
  const data = sources.findLast((each) => each.data !== undefined)?.data
  const { config } = sources.at(-1)!
  if (config !== undefined) {
    const own = clusterIn(data ?? DEFAULT_DATA_DIR)
    if (own.addresses.length > 0 && (isOther(config, own) || !shareAddress(config, own)))
      throw new ExitError(
        EXIT.usage,
        `this command acts on the servers in ${data ?? DEFAULT_DATA_DIR}, but --config names others; give only --data`,
      )
  }
  return { data }
}

function ofClient(sources: readonly Source[], actor: Actor): Place {
  const ofConfig = sources.findLast((each) => each.config !== undefined)
  const ofData = sources.findLast((each) => each.data !== undefined)
  const [config, data] = [ofConfig?.config, ofData?.data]
  if (config === undefined || data === undefined || actor === 'replica') return { config, data }
  const own = clusterIn(data)
  const lead = sources.indexOf(ofData!) - sources.indexOf(ofConfig!)
  if (lead > 0) {
    // The directory of an individual server has no addresses. Its certificate ensures that those of a weaker source
    // reach no other cluster.
    const needsAddresses = own.addresses.length === 0 && own.ca !== undefined && config.proxy !== true
    return needsAddresses && !isOther(config, own) ? { config, data } : { data }
  }
  if (!isOther(config, own)) return { config, data }
  if (lead < 0) return { config }
  throw new ExitError(
    EXIT.usage,
    `${ofConfig!.nameOf('config')} and ${ofData!.nameOf('data')} name different clusters; give only one of them`,
  )
}

/** The cluster that a data directory records. Only the directory of a host or a dev cluster has its addresses. */
export function clusterIn(data: string): Cluster {
  const { configServers = [] } = readClusterFile(data) ?? readMachine(data) ?? {}
  return { addresses: configServers.map(({ address }) => address), ca: credentialsIn(data)?.rootFingerprints }
}

/** Whether a token of one cluster is also meant for the other. */
function isSame(a: Cluster, b: Cluster): boolean {
  return a.ca === undefined && b.ca === undefined ? shareAddress(a, b) : overlap(a.ca, b.ca)
}

/**
 * Whether `named` is known to differ from the cluster of a directory. The addresses of a secured one prove nothing,
 * because they may be forwarded, and the connection verifies its CA.
 */
function isOther(named: Cluster, own: Cluster): boolean {
  if (own.ca !== undefined) return named.ca !== undefined && !overlap(named.ca, own.ca)
  return own.addresses.length > 0 && (named.ca !== undefined || !shareAddress(named, own))
}

export function shareAddress(a: Cluster, b: Cluster): boolean {
  const plain = ({ addresses }: Cluster): string[] =>
    addresses.map((entry) => entry.slice(entry.indexOf('=') + 1).replace(/^localhost:/, '127.0.0.1:'))
  return overlap(plain(a), plain(b))
}

function overlap(a: readonly string[] = [], b: readonly string[] = []): boolean {
  return a.some((each) => b.includes(each))
}
