// Remembers which servers' ports have just refused connections (PROTOCOL P5). A config server that is elected because a
// whole host has exited then need not wait for the failure timeout of that host's replica.
import type { Millis, NodeId, ServerStore } from '@coppice/protocol'
import { EXIT_MEMORY_MS } from '../tuning.ts'

interface Exit {
  readonly server: ServerStore
  readonly at: Millis
}

export class Exits {
  #exits: readonly Exit[] = []

  add(now: Millis, server: ServerStore): void {
    this.#exits = [...this.recent(now), { server, at: now }]
  }

  onContact(id: NodeId): void {
    if (this.#exits.length > 0) this.#exits = this.#exits.filter(({ server }) => server.id !== id)
  }

  recent(now: Millis): readonly Exit[] {
    return this.#exits.filter(({ at }) => now - at < EXIT_MEMORY_MS)
  }
}
