// Runs the reconciler of a host (core/reconciler.ts): it executes the effects, and waits between the looks.
import type { AdminClient } from '@coppice/clerk'
import { runScript, type Executor } from '@coppice/protocol/internal/helpers'
import { askNamedServer } from '../base/ask-server.ts'
import { messageOf } from '../base/exit.ts'
import { note } from '../base/note.ts'
import type { Machine } from '../core/machine.ts'
import { Reconciler, type ReconcilerEffects } from '../core/reconciler.ts'
import { HostCertificates } from '../security/certificates/host-certificates.ts'
import { writeLearned } from './learned-servers.ts'
import { writeMachine } from './machine-file.ts'
import type { MachineServers } from './servers.ts'

/** The timeout of a change includes the state transfer to new members. */
const CHANGE = { timeout: 60_000 }

export class HostReconciler {
  readonly #core: Reconciler
  readonly #servers: MachineServers
  readonly #executor: Executor<ReconcilerEffects>
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  constructor(dataDir: string, machine: Machine, servers: MachineServers, admin: AdminClient) {
    this.#core = new Reconciler(machine, messageOf)
    this.#servers = servers
    this.#executor = executorOf(dataDir, servers, admin)
  }

  /** Reconciles now, and periodically until `stop`. */
  start(): void {
    const { runsConfigServer, configVersion } = this.#servers
    const look = this.#core.look({ now: performance.now(), runsConfigServer, configVersion })
    void runScript(look, this.#executor, () => this.#isStopped).then((pauseMs) => {
      if (!this.#isStopped) this.#timer = setTimeout(() => this.start(), pauseMs)
    })
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }
}

function executorOf(dataDir: string, servers: MachineServers, admin: AdminClient): Executor<ReconcilerEffects> {
  const votersOf = (machine: Machine): string[] => machine.configServers.map(({ address }) => address)
  return {
    getState: async () => (await admin.getGroup()).state,
    learnFrom: async (address) => void (await admin.learnFrom(address)),
    async findAnswering(role, asked) {
      const answers = await Promise.all(asked.map((server) => askNamedServer(admin, role, server)))
      return asked.filter((_, i) => !('silence' in answers[i]!)).map(({ id }) => id)
    },
    addConfigServer: (add, adminId) => admin.changeConfigServers({ add, remove: null }, adminId, CHANGE),
    addMembers: (to, adminId) => admin.reconfigure(to, adminId, CHANGE),
    saveMachine: (machine) => writeMachine(dataDir, machine),
    saveLearned: (learned) => writeLearned(dataDir, learned),
    startConfigServer: (machine) => servers.startConfigServer(machine),
    stopConfigServer: () => servers.stopConfigServer(),
    replaceOutdatedCertificates: (machine) =>
      HostCertificates.open(dataDir, machine)?.replaceOutdated(votersOf(machine), servers.idleAddress(machine)),
    async updateIdleCertificates(machine, isNeeded) {
      const certificates = HostCertificates.open(dataDir, machine)
      try {
        await certificates?.renewIdle(votersOf(machine))
      } finally {
        if (!isNeeded) await certificates?.giveUpCa(votersOf(machine))
      }
    },
    log: note,
  }
}
