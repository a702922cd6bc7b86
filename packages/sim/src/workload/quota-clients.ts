// Processes that each fill a prefix up to its quota, free space, and change the quota. Each knows all keys of its prefix,
// so it can predict every refusal and the usage that any replica lists (PROTOCOL 5 R4).
import { CoppiceError } from '@coppice/protocol'
import { Db } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const CLIENTS = 2
const KEYS = 6

export class QuotaClients {
  readonly #tasks: ClientTasks
  #names = 0
  /** The number of puts that a quota has refused. */
  refused = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (let i = 0; i < CLIENTS; i++) {
      const { host, clerk } = this.#tasks.connect(`tenant${i}`)
      const db = new Db(clerk, { text: this.#tasks.cluster.text })
      this.#tasks.run(host, async () => {
        // After any other error, the keys of the prefix may be unknown, so the client begins a new one.
        while (!this.#tasks.stopping) await this.#use(db, host, `q/${++this.#names}/`).catch(outcomeOf)
        await db.close()
      })
    }
  }

  async #use({ kv, quotas }: Db, host: ClientHost, prefix: string): Promise<void> {
    const { random } = host
    const sizes = new Map<string, number>()
    let limit = 0
    while (!this.#tasks.stopping) {
      await host.sleep(random.exponential(30))
      const used = [...sizes.values()].reduce((sum, size) => sum + size, 0)
      const key = `${prefix}${random.int(KEYS)}`
      const dice = random.next()
      if (dice < 0.08 || limit === 0) {
        limit = 1 + random.int(1_200)
        await quotas.set(prefix, limit)
      } else if (dice < 0.3) {
        const listed = (await quotas.list()).find((quota) => quota.prefix === prefix)
        check(listed?.used === used && listed.limit === limit, 'quota', () => {
          return `${prefix} uses ${used} of ${limit} bytes, but is listed as ${JSON.stringify(listed)}`
        })
      } else if (dice < 0.5) {
        await kv.delete(key)
        sizes.delete(key)
      } else {
        const value = 'v'.repeat(random.pick([0, 20, 200, 700]))
        // Both puts travel in one message, but only the first is under the quota.
        const [own, other] = await Promise.all([isRefused(kv.put(key, value)), isRefused(kv.put('q/free', ''))])
        const size = key.length + value.length + 100
        const before = sizes.get(key)
        const passes = used < limit || (before !== undefined && (used < limit + limit / 10 || size < before))
        check(own !== passes && !other, 'quota', () => {
          return `${prefix} uses ${used} of ${limit} bytes; its put is refused: ${own}; another key's put is refused: ${other}`
        })
        if (own) this.refused++
        else sizes.set(key, size)
      }
    }
  }
}

async function isRefused(put: Promise<unknown>): Promise<boolean> {
  try {
    await put
    return false
  } catch (error) {
    if (error instanceof CoppiceError && error.code === 'NO_SPACE' && error.message.includes('quota')) return true
    throw error
  }
}
