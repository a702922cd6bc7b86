// The options with which a host starts a config server, and what it gets back.
import { advertiseProblem, isEveryInterface, parseHostPort } from '@coppice/protocol'
import type { ElectionParams, NodeId, Params } from '@coppice/protocol'
import type { Keeper } from '@coppice/lookout'
import type { Transport } from '@coppice/runtime'
import type { HostedServer, Logger, RunningServer, ServerStopped } from '@coppice/runtime/server'
import type { RegisterStore } from './register-store.js'

/** What a host says when it starts a config server. */
export interface StartConfigServerOptions {
  /** Directory of this server's register; made and formatted when it is missing or empty. */
  readonly dataDir: string
  readonly id: NodeId
  /** host:port to listen on; port 0 takes a free one. */
  readonly listen: string
  /**
   * host:port under which others reach it; default: its address in `peers`, else what it listens
   * on, or on all interfaces the address from which it speaks to the others.
   */
  readonly advertise?: string
  /**
   * All config servers of a new cluster, this one included: 1, 3 or 5. With `join`: some of the
   * running one.
   */
  readonly peers: readonly { readonly id: NodeId; readonly address: string }[]
  /** An empty store has no vote and forms no cluster: it waits until it is added (P6). */
  readonly join?: boolean
  /**
   * For groups formed while this server leads: members wanted, and timing; the rest of `params` is
   * the defaults.
   */
  readonly wanted?: number
  readonly params?: Partial<Params>
  /** The id of the cluster that a restored replica came from. A new cluster then keeps its name (P8). */
  readonly restoredFrom?: string | undefined
  /** The same on every config server. */
  readonly election?: Partial<ElectionParams>
  readonly logger: Logger
  /** What connects it to others. Default: WebSockets over TCP. */
  readonly transport?: Transport | undefined
  /** Who started it, for the words and buttons of its page. Default: somebody by hand. */
  readonly keeper?: Keeper | undefined
}

/** What `hostConfigServer` needs: a store that is open, and what connects it to others. */
export interface HostConfigServerOptions extends Omit<StartConfigServerOptions, 'dataDir'> {
  /** Where the store is, to be told; undefined: nowhere on a disk. */
  readonly dataDir?: string | undefined
  readonly store: RegisterStore
  /** Highest version of the wire protocol that it speaks. Default: the newest. */
  readonly speaks?: number | undefined
}

/** Why a config server is no longer running. */
export type ConfigServerStopped = ServerStopped

/** A config server that runs in this process. */
export type RunningConfigServer = RunningServer

/** A config server whose process its host can play. */
export type HostedConfigServer = HostedServer

/** What is wrong with the options, naming the field; undefined when a server may start. */
export function optionsProblem(o: Omit<StartConfigServerOptions, 'dataDir'>): string | undefined {
  const ids = o.peers.map((p) => p.id)
  const { wanted = DEFAULT_WANTED } = o
  if (!Number.isInteger(wanted) || wanted < 1 || wanted > 15) return `wanted: ${wanted} is not between 1 and 15`
  const undialable = o.advertise === undefined ? undefined : advertiseProblem(o.advertise)
  if (undialable !== undefined && parseHostPort(o.advertise!) !== undefined) return undialable
  const self = o.peers.find((p) => everywhereAt(p.address) !== undefined && p.id !== o.id)
  if (self !== undefined && everywhereAt(self.address) === parseHostPort(o.listen)?.port)
    return `peers: ${self.id} is somewhere else, but ${self.address} leads to this server; name its own address`
  if (o.join === true) return undefined
  if (![1, 3, 5].includes(ids.length)) return `peers: a cluster has 1, 3 or 5 config servers, not ${ids.length}`
  const twice = ids.find((id, i) => ids.indexOf(id) !== i)
  if (twice !== undefined) return `peers: ${twice} is named twice`
  if (!ids.includes(o.id)) return `peers: ${o.id} itself is missing among ${ids.join(', ')}`
  return undefined
}

/** The port of an address that names all interfaces. */
function everywhereAt(address: string): number | undefined {
  const at = parseHostPort(address)
  return at !== undefined && isEveryInterface(at.host) ? at.port : undefined
}

export const DEFAULT_WANTED = 3
