// Detects that a server's process has exited: its links are closed, and an address that accepted connections before now
// refuses them. A refusal at an address that was never reachable from this host proves nothing.
import type { NodeId, ServerStore } from '@coppice/protocol'
import { sleep } from '../../process/time/sleep.ts'
import type { PortState } from '../websocket/probe-port.ts'

/**
 * The delays between probes of a server's port, in ms. Several probes are needed because an exiting process closes its
 * sockets one by one, and may close the listening socket last.
 */
const AGAIN_AFTER_MS = [0, 10, 40, 100] as const

export class PortProber {
  readonly #probe: (address: string) => Promise<PortState>
  readonly #onGone: (server: ServerStore) => void
  readonly #isLinked: (id: NodeId) => boolean
  /** For each server, the address at which it accepted a connection. */
  readonly #openAt = new Map<NodeId, string>()

  constructor(
    probe: (address: string) => Promise<PortState>,
    isLinked: (id: NodeId) => boolean,
    onGone: (server: ServerStore) => void,
  ) {
    this.#probe = probe
    this.#isLinked = isLinked
    this.#onGone = onGone
  }

  /** Called when a link to the server has opened, with the address that the server advertises. */
  async onLinked(id: NodeId, address: string | undefined): Promise<void> {
    if (address === undefined || this.#openAt.get(id) === address) return
    this.#openAt.delete(id)
    if ((await this.#probe(address)) === 'open') this.#openAt.set(id, address)
  }

  /** Called when a link to the server has closed. */
  async onUnlinked({ id, storeId }: ServerStore): Promise<void> {
    const address = this.#openAt.get(id)
    if (address === undefined) return
    for (const ms of AGAIN_AFTER_MS) {
      if (ms > 0) await sleep(ms, { ref: false })
      if (this.#isLinked(id)) return
      if ((await this.#probe(address)) !== 'refused') continue
      if (!this.#isLinked(id)) this.#onGone({ id, storeId })
      return
    }
  }
}
