// Tracks the addresses of the config servers (PROTOCOL P6). Each server announces its own address, and its store id
// identifies it. When a server has moved, the leader writes the new address into the register, so that other servers,
// replicas and clerks find it.
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { ConfigServerEntry, ConfigState, GroupName, Sender, StoreId } from '@coppice/protocol'
import type { Proposer } from './register/proposer.ts'

export class AddressTracker {
  readonly #proposers: ReadonlyMap<GroupName, Proposer>
  readonly #addressByStore = new Map<StoreId, string>()
  /** True while a register value with the new addresses has been proposed but not yet chosen. */
  #proposing = false

  constructor(proposers: ReadonlyMap<GroupName, Proposer>) {
    this.#proposers = proposers
  }

  onContact({ storeId, address }: Sender): void {
    if (address !== undefined) this.#addressByStore.set(storeId, address)
  }

  /** Proposes an update of the register of `main` if it lists an outdated address for any config server. */
  follow(main: ConfigState): void {
    if (this.#proposing || main.configServers.every((s) => this.#addressOf(s) === s.address)) return
    this.#proposing = true
    this.#proposers.get(DEFAULT_GROUP)!.update(
      (s) => ({ ...s, configServers: s.configServers.map((c) => ({ ...c, address: this.#addressOf(c) })) }),
      () => (this.#proposing = false),
    )
  }

  #addressOf(s: ConfigServerEntry): string {
    return this.#addressByStore.get(s.storeId) ?? s.address
  }
}
