// Tracks the configuration and derives this replica's role from it (PROTOCOL 2.6, 2.7). The configuration shows either
// that the replica's epoch is active, or that a newer epoch has replaced it.
import { assert } from '@coppice/protocol'
import type { ConfigServerEntry, Configuration, NodeId } from '@coppice/protocol'
import type { Backup } from '../writes/backup.ts'
import type { Lease } from '../lease.ts'
import type { PendingReplies } from '../writes/pending-replies.ts'
import type { Primary } from '../writes/primary.ts'
import { movedMessage } from '../writes/replies.ts'
import type { Sealing } from './seal.ts'
import type { SearchingClerks } from './searching-clerks.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'counts' | 'disk' | 'due' | 'options' | 'recovered' | 'role' | 'state' | 'step'>

export class Membership {
  readonly #s: Needs
  readonly #primary: Primary
  readonly #backup: Backup
  readonly #lease: Lease
  readonly #sealing: Sealing
  readonly #pending: PendingReplies
  readonly #searching: SearchingClerks
  readonly #addresses = new Map<NodeId, string>()
  #awaitsEntries = false

  constructor(
    s: Needs,
    primary: Primary,
    backup: Backup,
    lease: Lease,
    sealing: Sealing,
    pending: PendingReplies,
    searching: SearchingClerks,
  ) {
    this.#s = s
    this.#primary = primary
    this.#backup = backup
    this.#lease = lease
    this.#sealing = sealing
    this.#pending = pending
    this.#searching = searching
  }

  /**
   * Adopts a configuration that a config server has sent with a lease grant, an answer to a report or an activation. A
   * configuration that is older than the known one is ignored.
   */
  adopt(configuration: Configuration): void {
    const s = this.#s
    // Ignore a configuration that belongs to another group or cluster.
    if (configuration.group !== s.role.meta.group) return
    if (s.role.meta.clusterId !== '' && configuration.clusterId !== s.role.meta.clusterId) return
    if (configuration.version < (s.role.configuration?.version ?? 0)) return
    const isNewEpoch = configuration.epoch > (s.role.configuration?.epoch ?? 0)
    s.role.adoptConfiguration(configuration)
    s.counts.sawPrimary(configuration.members[0])
    for (const server of [...configuration.servers, ...configuration.configServers]) this.address(server)
    this.#keep(configuration)
    if (configuration.epoch > s.role.meta.epoch) this.retire()
    if (configuration.epoch === s.role.meta.epoch) this.#maybeActivate(configuration)
    if (isNewEpoch) this.#searching.onNewEpoch(configuration)
  }

  /** Passes a server's address to the driver if it has changed. */
  address(server: { readonly id: NodeId; readonly address: string }): void {
    if (this.#addresses.get(server.id) === server.address) return
    this.#addresses.set(server.id, server.address)
    this.#s.step.effects.push({ kind: 'address', id: server.id, address: server.address })
  }

  /** Passes a server's address to the driver, and asks it to connect before there is a message to send. */
  dial({ id, address }: { readonly id: NodeId; readonly address: string }): void {
    if (id === this.#s.options.id) return
    this.#addresses.set(id, address)
    this.#s.step.effects.push({ kind: 'address', id, address, dial: true })
  }

  /**
   * Stores the list of config servers (P6). By the time this process restarts, the list on its command line may be
   * outdated.
   */
  #keep({ clusterId, configServers }: Configuration): void {
    const s = this.#s
    if (s.role.meta.clusterId === '' || !isSame(s.role.meta.configServers ?? [], configServers))
      s.disk.writeMeta({ clusterId, configServers })
  }

  /** Called when a newer epoch is active. Ends this server's role, whatever it was. */
  retire(): void {
    const s = this.#s
    if (!s.role.activated) return
    this.#sealing.freeze()
    s.role.deactivate()
    this.#lease.drop('a newer epoch is active')
    // These clerks are waiting for entries whose outcome the new epoch decides. Redirect the clerks to the new primary
    // without rejecting any of their requests.
    for (const connection of this.#pending.connections()) s.step.reply(connection, movedMessage(s, 'requests', 0, 0, 0))
    this.#pending.clear()
  }

  #activateLater(): void {
    if (this.#awaitsEntries) return
    this.#awaitsEntries = true
    const { due, role, state } = this.#s
    due.between(() => {
      this.#awaitsEntries = false
      if (!role.reloading && !state.stateless) this.adopt(role.configuration!)
    })
  }

  #maybeActivate(configuration: Configuration): void {
    const s = this.#s
    const { epoch, checkpointId } = s.role.meta
    if (s.role.activated || epoch === 0 || s.disk.durableMeta.epoch !== epoch) return
    // The checkpoint id identifies the state from which an epoch starts. If that id differs, the configuration does not
    // describe the epoch that this replica entered, even though the epoch number is the same.
    if (configuration.checkpointId !== checkpointId || !configuration.members.includes(s.options.id)) return
    const own = configuration.servers.find((x) => x.id === s.options.id)
    if (own !== undefined && own.storeId !== s.role.meta.storeId) return
    // PROTOCOL 10: a member enforces all token changes of its log.
    if (s.due.owesTokenChange) return this.#activateLater()
    assert(configuration.start === s.role.meta.start, 'an epoch has one start')
    // If the current process entered the epoch, the log is still exactly as it was when the replica acknowledged ENTER.
    // If the replica has restarted since then, the primary must first check and accept the log.
    s.role.activate(configuration.members, s.recovered.meta.epoch !== epoch)
    s.role.commitUpTo(configuration.start) // C2: all entries before an active epoch's start are committed
    s.step.event('activated', { epoch, members: configuration.members, start: configuration.start })
    this.#backup.activated()
    if (s.role.primary === s.options.id && !s.role.sealed) this.#primary.begin()
  }
}

function isSame(a: readonly ConfigServerEntry[], b: readonly ConfigServerEntry[]): boolean {
  const same = (x: ConfigServerEntry, y: ConfigServerEntry): boolean =>
    x.id === y.id && x.storeId === y.storeId && x.address === y.address
  return a.length === b.length && a.every((x, i) => same(x, b[i]!))
}
