// Fences a server (stops it and bars it from restarting) if its cluster has been replaced by a restore or a recovery
// (PROTOCOL P8). Two such servers could otherwise form a quorum and serve old data to clients that still have their
// addresses. A server is fenced only if the newer cluster answers at the address of one of the server's peers. A copy
// of the cluster that was restored elsewhere therefore fences no server.
import { supersedes, type ClusterId } from '@coppice/protocol'
import { fenceOf, setFence } from '../disk/fence.js'
import { askHttp, type Connect } from '../http/client.js'
import type { LogFields } from '../process/logger.js'

const ASK_TIMEOUT_MS = 5_000

/** @internal */
export interface SuccessorCheckOptions {
  /** The server's data directory. Undefined for an in-memory server, which is never fenced. */
  readonly dataDir: string | undefined
  readonly connect: Connect | undefined
  readonly clusterId: () => ClusterId
  /** Stops the server. It is called after the FENCED file, which prevents a restart, has been written. */
  readonly halt: (reason: string) => void
}

/** @internal */
export class SuccessorCheck {
  readonly #options: SuccessorCheckOptions

  constructor(options: SuccessorCheckOptions) {
    this.#options = options
  }

  /**
   * Handles a `linkRefused` event, given its fields. If the peer belongs to another cluster, checks whether that
   * cluster has replaced this server's cluster.
   */
  async onRefused({ code, address }: LogFields): Promise<void> {
    if (code === 'WRONG_CLUSTER' && typeof address === 'string') await this.ask(address)
  }

  /**
   * Asks the server at `address` for its cluster id. If the remote cluster has replaced the local server's cluster, the
   * local server is stopped and barred from restarting.
   */
  async ask(address: string, withinMs = ASK_TIMEOUT_MS): Promise<void> {
    const { dataDir, connect, clusterId, halt } = this.#options
    if (dataDir === undefined || connect === undefined) return
    const theirs = await clusterAt(address, connect, withinMs)
    if (theirs === undefined || !supersedes(theirs, clusterId())) return
    const reason =
      `its cluster ${clusterId()} was replaced by ${theirs} at ${address}, through a restore or a recovery. ` +
      'Move the whole data directory of this host away, and then join it to the new cluster as a new host'
    try {
      setFence(dataDir, reason)
      halt(fenceOf(dataDir)!)
    } catch (error) {
      halt(`${reason} (the fence could not be stored: ${(error as Error).message})`)
    }
  }
}

/**
 * Returns the cluster id of the server at `address`, or undefined if that server is down or is not a Coppice server.
 */
async function clusterAt(address: string, connect: Connect, withinMs: number): Promise<ClusterId | undefined> {
  try {
    const { body } = await askHttp(address, '/process', connect, { withinMs })
    const { clusterId } = JSON.parse(body) as { clusterId?: unknown }
    return typeof clusterId === 'string' ? clusterId : undefined
  } catch {
    return undefined
  }
}
