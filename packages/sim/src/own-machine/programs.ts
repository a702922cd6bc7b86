// Decides which version of a user-defined machine each simulated replica runs.
import type { BytesPort, Millis } from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import type { Cluster } from '../cluster.ts'
import { check } from '../kernel/violation.ts'

type Factory = (bytes: BytesPort, report: (message: string) => void) => StateMachine

interface Variants extends Factory {
  readonly inSimulation?: Factory
  readonly onNewServer?: Factory
  readonly inDevelopment?: Factory
}

export const factoryOf = (machine: Variants): Factory => machine.inSimulation ?? machine.inDevelopment ?? machine

const JOIN_STEP_MS = 2_000
const MAX_JOIN_STEPS = 30

export class Programs {
  readonly #machine: Variants
  readonly #previous: Variants | undefined
  readonly #byHost = new Map<string, Factory>()

  constructor({ machine, upgradeFrom }: { readonly machine: Variants; readonly upgradeFrom?: Variants | undefined }) {
    this.#machine = machine
    this.#previous = upgradeFrom
  }

  of(id: string): Factory {
    return this.#byHost.get(id) ?? factoryOf(this.#previous ?? this.#machine)
  }

  /**
   * Restarts every replica with the new version during the first half of the fault period, so that both versions run
   * under faults.
   */
  scheduleUpgrades({ kernel, plan, random, replicas }: Cluster): void {
    if (this.#previous === undefined) return
    for (const host of replicas) {
      kernel.at(random.between(plan.faultsFromMs, (plan.faultsFromMs + plan.healMs) / 2), () => {
        host.crash('upgrade')
        this.#byHost.set(host.id, factoryOf(this.#machine))
        kernel.after(random.between(20, 300), () => host.start())
      })
    }
  }

  /**
   * After an upgrade, replaces a spare with an empty server that has only the newest version, and makes that server the
   * primary.
   */
  async addNewServer(cluster: Cluster, runUntil: (time: Millis, done: () => boolean) => Promise<void>): Promise<void> {
    const { kernel, oracle, replicas } = cluster
    const members = (): readonly string[] => oracle.registers.newest?.members ?? []
    const host = replicas.find(({ id, retired }) => !retired && !members().includes(id))
    const newestOnly = this.#machine.onNewServer
    if (this.#previous === undefined || newestOnly === undefined || host === undefined) return
    host.wipe()
    this.#byHost.set(host.id, newestOnly)
    host.start()
    const hasJoined = (): boolean => host.view?.activated === true && members().includes(host.id)
    for (let step = 0; step < MAX_JOIN_STEPS && !hasJoined(); step++) {
      const others = replicas.filter(({ id }) => id !== host.id && members().slice(0, 2).includes(id))
      if (step > 0) cluster.requestReconfiguration([host, ...others])
      await runUntil(kernel.now + JOIN_STEP_MS, hasJoined)
    }
    check(hasJoined(), 'I10', () => `${host.id}, a new server with only the newest version, could not join the group`)
  }
}
