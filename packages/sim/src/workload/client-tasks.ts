// The client processes of a run: the work of each, how it connects, and whether one of them failed.
import { Clerk } from '@coppice/clerk/core'
import { CoppiceError } from '@coppice/protocol'
import type { Caller } from '@coppice/protocol'
import type { Cluster } from '../cluster.ts'
import type { ClientHost } from '../hosts/client-host.ts'
import { Violation } from '../kernel/violation.ts'
import { History } from './history.ts'

/** The work of all client processes of one run. */
export class ClientTasks {
  readonly cluster: Cluster
  /** The calls of all clients, and their results. */
  readonly history = new History()
  readonly #running = new Set<ClientHost>()
  /** If true, clients finish their current work and start nothing new. */
  stopping = false
  /** The first failure of client code that is not a CoppiceError. */
  failure: unknown

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** The number of clients whose work has not finished. */
  get running(): number {
    return this.#running.size
  }

  /** The processes of the running clients. */
  get hosts(): readonly ClientHost[] {
    return [...this.#running]
  }

  /** The names of the running clients, for messages. */
  get names(): string {
    return [...this.#running].map((host) => host.id).join(', ')
  }

  /** Runs `body` as the work of a client. If `body` throws, the run fails. */
  run(host: ClientHost, body: () => Promise<void>): void {
    this.#running.add(host)
    host.run(() => {
      body().then(
        () => this.#running.delete(host),
        (error: unknown) => {
          this.failure ??= error instanceof Violation ? error : clientDefect(error)
        },
      )
    })
  }

  /** Creates a clerk in its own process. */
  connect(name: string, zone?: string, caller?: Caller): { host: ClientHost; clerk: Clerk } {
    const host = this.cluster.newClient(name, caller)
    const options = { configServers: this.cluster.configs.map((c) => c.address), timeoutMs: 10_000, zone }
    return { host, clerk: new Clerk(options, host.ports) }
  }

  /** Kills a client process, which ends its work. */
  kill(host: ClientHost): void {
    host.crash()
    this.#running.delete(host)
  }
}

/**
 * Converts an error that escaped from client code into a violation. A CoppiceError can escape only from the final
 * checks, which run after all faults have healed. Such an error therefore violates liveness (I10).
 */
function clientDefect(error: unknown): Violation {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return error instanceof CoppiceError
    ? new Violation('I10', `after everything healed: ${error.message}`)
    : new Violation('client', text)
}
