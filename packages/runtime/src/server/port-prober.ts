// Tells when a server's process has ended: its links are gone, and the address refuses where somebody
// listened before. An address that never answered from here says nothing.
import type { NodeId, ServerStore } from '@coppice/protocol'
import type { Knock } from '../websocket/probe-port.js'
import { setTimeout } from '../time/timers.js'

/** A process that ends closes its connections one after the other, its listening one perhaps last. */
const AGAIN_AFTER_MS = [0, 10, 40, 100] as const

export class PortProber {
  readonly #knock: (address: string) => Promise<Knock>
  readonly #onGone: (server: ServerStore) => void
  readonly #isLinked: (id: NodeId) => boolean
  /** Where a server was found, by its id. */
  readonly #openAt = new Map<NodeId, string>()

  constructor(
    knock: (address: string) => Promise<Knock>,
    isLinked: (id: NodeId) => boolean,
    onGone: (server: ServerStore) => void,
  ) {
    this.#knock = knock
    this.#isLinked = isLinked
    this.#onGone = onGone
  }

  /** There is a link to this server, which says where others reach it. */
  async onLinked(id: NodeId, address: string | undefined): Promise<void> {
    if (address === undefined || this.#openAt.get(id) === address) return
    this.#openAt.delete(id)
    if ((await this.#knock(address)) === 'open') this.#openAt.set(id, address)
  }

  /** A link to it has ended. */
  async onUnlinked({ id, storeId }: ServerStore): Promise<void> {
    const address = this.#openAt.get(id)
    if (address === undefined) return
    for (const ms of AGAIN_AFTER_MS) {
      if (ms > 0) await new Promise<void>((resolve) => void setTimeout(resolve, ms).unref())
      if (this.#isLinked(id)) return
      if ((await this.#knock(address)) !== 'refused') continue
      if (!this.#isLinked(id)) this.#onGone({ id, storeId })
      return
    }
  }
}
