// The newest configuration of the group that this gateway has seen. All callers get their members, leader and term from
// it, because the connection of a caller that only reads may not learn of a new epoch.
import type { Configuration, Epoch } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'

export class GroupView {
  readonly #access: Pick<GroupAccess, 'configuration' | 'epoch'>
  #newest: Configuration | undefined
  #term: Epoch = 0

  constructor(access: Pick<GroupAccess, 'configuration' | 'epoch'>) {
    this.#access = access
  }

  /** Takes a configuration that a connection has received, which may be ahead of the replica's. */
  learn(configuration: Configuration | undefined): void {
    if (configuration !== undefined && configuration.version > (this.#newest?.version ?? -1))
      this.#newest = configuration
  }

  /** Undefined until the group is formed and a config server has answered this replica. */
  async configuration(): Promise<Configuration | undefined> {
    this.learn(await this.#access.configuration())
    return this.#newest?.epoch === 0 ? undefined : this.#newest
  }

  /** Invariant: it never decreases. Patroni takes a lower term for the sign of a stale member. */
  get term(): Epoch {
    return (this.#term = Math.max(this.#term, this.#newest?.epoch ?? 0, this.#access.epoch()))
  }
}
