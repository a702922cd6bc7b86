// Caches one view per group, which all viewers of that group share.
import type { GroupName } from '@coppice/protocol'
import { setNewest } from '@coppice/protocol'
import type { ObservedServer } from '@coppice/runtime/server'
import { ClusterView } from './cluster-view.ts'
import type { Memory } from './summary.ts'

/** The maximum number of cached views. A bound is needed because callers can request any group name. */
const MAX_ENTRIES = 16

export class Views {
  readonly #server: ObservedServer
  readonly #memory: Memory
  readonly #views = new Map<GroupName, ClusterView>()

  constructor(server: ObservedServer, memory: Memory) {
    this.#server = server
    this.#memory = memory
  }

  of(group: GroupName): ClusterView {
    const found = this.#views.get(group)
    if (found !== undefined) return found
    const view = new ClusterView(this.#server, this.#memory, group)
    setNewest(this.#views, group, view, MAX_ENTRIES)
    return view
  }
}
