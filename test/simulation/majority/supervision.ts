// Executes the effects of production's reconciler and adoption on a simulated host. A question is answered at once from
// the state of the server that would be asked. A change is sent through the simulated network.
import { DEFAULT_GROUP, type ServerAddress } from '@coppice/protocol'
import type { Executor } from '@coppice/protocol/internal/helpers'
import type { AdoptionEffects } from '@coppice/replica'
import type { ReconcilerEffects } from '@coppice/server/internal/core'
import type { Fleet } from './fleet.ts'
import type { SupervisedHost } from './supervised-host.ts'

export function reconcilerExecutor(host: SupervisedHost, fleet: Fleet): Executor<ReconcilerEffects> {
  const { directory } = host
  const answers = ({ id, address }: ServerAddress): boolean => fleet.board.at(address)?.id === id
  /** The config servers that the host's admin client knows. */
  let known: readonly ServerAddress[] = directory.machine.configServers
  return {
    getState() {
      const state = fleet.chosen(DEFAULT_GROUP)
      if (state === undefined || !known.some(answers)) throw new Error('no config leader answers')
      known = state.configServers
      return state
    },
    learnFrom: () => void (known = [...known, ...(host.replica(DEFAULT_GROUP).store.meta.configServers ?? [])]),
    findAnswering: (_role, servers) => servers.filter(answers).map(({ id }) => id),
    addConfigServer: (add, adminId) => fleet.ask((admin) => admin.changeConfigServers({ add, remove: null }, adminId)),
    addMembers: (to, adminId) => fleet.ask((admin) => admin.reconfigure(to, adminId)),
    saveMachine: (machine) => void (directory.machine = machine),
    saveLearned: (learned) => void (directory.learned = learned),
    startConfigServer: () => host.startConfigServer(),
    stopConfigServer: () => host.config.crash(),
    // Simulated servers have no certificates.
    replaceOutdatedCertificates: () => undefined,
    updateIdleCertificates: () => undefined,
    log: (message) => fleet.note(`host ${host.number}`, message),
  }
}

export function adoptionExecutor(host: SupervisedHost, fleet: Fleet): Executor<AdoptionEffects> {
  return {
    getReplicas: () => fleet.chosen(DEFAULT_GROUP)?.servers ?? [],
    getLiveness: () => fleet.leader?.liveness,
    getHosted: () => host.groups,
    askPeers: (peers) =>
      peers.map(({ id, address }) => {
        const peer = fleet.hostOf(id)
        const answers = fleet.board.at(address)?.id === id && !peer.isClosed
        return answers ? peer.groups.slice(1).map((group) => ({ group })) : undefined
      }),
    host: (group) => host.addGroup(group),
    log: (_level, message) => fleet.note(`host ${host.number}`, message),
  }
}
