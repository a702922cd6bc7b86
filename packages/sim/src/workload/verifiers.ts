// An operator who compares the states of all members at one index while the cluster keeps running (I9), as `coppice
// verify` does.
import { AdminClient } from '@coppice/clerk/core'
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { ConfigState, Index } from '@coppice/protocol'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const TIMEOUT_MS = 2_000
const PAUSE_MS = 10

export class Verifiers {
  readonly #tasks: ClientTasks
  /** The number of times that all members of an epoch reported their hashes at one index. */
  compared = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    const { cluster } = this.#tasks
    const host = cluster.newClient('verifier')
    const options = {
      group: DEFAULT_GROUP,
      configServers: cluster.configs.map((c) => c.address),
      timeoutMs: TIMEOUT_MS,
    }
    const admin = new AdminClient(options, host.ports)
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        try {
          await this.#verify(admin, host)
        } catch (error) {
          outcomeOf(error)
        }
        await host.sleep(host.random.exponential(300))
      }
      admin.close()
    })
  }

  async #verify(admin: AdminClient, host: ClientHost): Promise<void> {
    const { state } = await admin.getGroup()
    const [primary] = state.members
    if (primary === undefined) return
    const { index, state: begun } = await admin.hash(addressOf(state, primary), 0)
    if (begun === 'notPrimary') return
    const hashes: string[] = []
    for (const id of state.members) {
      const hash = await this.#hashAt(admin, host, addressOf(state, id), index)
      if (hash === undefined) return
      hashes.push(`${id} ${hash}`)
    }
    const values = new Set(hashes.map((each) => each.slice(each.indexOf(' '))))
    check(values.size === 1, 'I9', () => `states before entry ${index} differ: ${hashes.join(', ')}`)
    this.compared++
  }

  /** Returns undefined if the replica has no hash for the index, or does not reply soon. */
  async #hashAt(admin: AdminClient, host: ClientHost, address: string, index: Index): Promise<string | undefined> {
    for (let tries = 0; tries < 50 && !this.#tasks.stopping; tries++) {
      const { state, hash } = await admin.hash(address, index)
      if (state === 'done') return hash
      if (state !== 'running') return undefined
      await host.sleep(PAUSE_MS)
    }
    return undefined
  }
}

function addressOf(state: ConfigState, id: string): string {
  return state.servers.find((server) => server.id === id)!.address
}
