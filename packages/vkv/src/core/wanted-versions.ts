// Chooses the versions that a group should switch to although no operation is refused without them. A switch ends a
// downgrade, so a version is wanted only after an operation that gains from it.
import type { MergeRegistry } from './native/merges/registry.js'
import type { KeyStore } from './store/key-store.js'
import { OP_ETCD_GRANT, OP_ETCD_KEEP_ALIVE } from './wire/etcd/requests.js'
import { isCacheOperation } from './wire/operations/cache-operations.js'
import { OP_MERGE } from './wire/operations/merge-operations.js'
import { OP_ACQUIRE, OP_ACQUIRE_PERMIT, OP_RENEW, type ParsedOperation } from './wire/operations/operations.js'
import { OP_KEEP_ALIVE, OP_OPEN_SESSION, OP_OPEN_STICKY_SESSION } from './wire/operations/session-operations.js'
import {
  SINCE_FORGOTTEN_LOCKS,
  SINCE_GRACE,
  SINCE_LEASE_GRACE,
  SINCE_MERGE_PATCHES,
  SINCE_SHORT_GRACE,
  SINCE_TOKEN_LIMITS,
} from './wire/since.js'

export class WantedVersions {
  readonly #registry: MergeRegistry
  /** The numbers of the versions that `take` has yet to return. */
  readonly #wanted = new Set<number>()

  constructor(registry: MergeRegistry) {
    this.#registry = registry
  }

  /** Called before an operation is applied. A group with an older member gets only as far as the first versions named. */
  note(op: ParsedOperation, buffer: Uint8Array, store: KeyStore): void {
    if (this.#registry.has(SINCE_SHORT_GRACE)) return
    switch (op.kind) {
      case OP_MERGE:
        // A group that reached vkv/5 or vkv/6 for another operation must not be left with the old merge rules.
        if (store.merges.types.count === 0) this.#want(SINCE_MERGE_PATCHES)
        return
      case OP_ETCD_GRANT:
      case OP_ETCD_KEEP_ALIVE:
        return this.#want(SINCE_LEASE_GRACE, SINCE_GRACE, SINCE_SHORT_GRACE)
      case OP_ACQUIRE:
      case OP_ACQUIRE_PERMIT:
      case OP_RENEW:
      case OP_OPEN_SESSION:
      case OP_OPEN_STICKY_SESSION:
      case OP_KEEP_ALIVE: {
        // A holder with `suspend` asks with a keep-alive that names no session. Under vkv/9, the end of a sticky session
        // deletes a key that another write has given a TTL. Under vkv/10, any trouble restarts the TTL of any holder.
        const asks = op.kind === OP_KEEP_ALIVE && op.ids === 0
        if (asks || this.#registry.has(SINCE_GRACE) || store.sessions.usesSticky(op, buffer))
          this.#want(SINCE_GRACE, SINCE_SHORT_GRACE)
      }
    }
  }

  /** Called before an operation of a token is applied. A cache only reads, so it asks only when it could be refused. */
  noteOfToken({ kind, onceStart, onceEnd }: ParsedOperation, store: KeyStore): void {
    if (store.sessions.owners.hasOwnLimits) return
    const opensSession = kind === OP_OPEN_SESSION || kind === OP_OPEN_STICKY_SESSION
    if (opensSession || onceEnd > onceStart || (store.caches.isCrowded && isCacheOperation(kind)))
      this.#want(SINCE_TOKEN_LIMITS)
  }

  /** Returns and forgets the next wanted version that the group does not have. */
  take(store: KeyStore): string | undefined {
    if (store.locks.abandoned.takeOverflow()) this.#want(SINCE_FORGOTTEN_LOCKS)
    for (const since of this.#wanted) {
      this.#wanted.delete(since)
      if (!this.#registry.has(since)) return this.#registry.versionWith(since)
    }
    return undefined
  }

  #want(...versions: readonly number[]): void {
    for (const since of versions) this.#wanted.add(since)
  }
}
