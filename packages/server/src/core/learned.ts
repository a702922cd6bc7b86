// The facts that a host has learned from its cluster. The list of config servers in machine.json lags behind the servers' stores.
// Without knowing which entries came from the cluster, a server could take a list that has become outdated for the new
// addresses of a clone (PROTOCOL M4).
import type { Machine, MachineServer } from './machine.ts'

/** The content of learned.json. */
export interface Learned {
  /** The entries of machine.json that came from the cluster, and not from an operator. */
  readonly configServers: readonly MachineServer[]
  /** True if the host has asked for a vote, and has not seen the result yet. */
  readonly isCandidate?: boolean | undefined
}

/** The entries of the host's list that came from the cluster. */
export function confirmedOf(machine: Machine, learned: Learned | undefined): MachineServer[] {
  return common(machine.configServers, learned?.configServers ?? [])
}

/**
 * Adds the host's own config server to its list, if the host stopped between its request for a vote and the next update
 * of machine.json. The vote may have been granted, and the cluster may need it to tell the host so.
 */
export function withCandidate(machine: Machine, learned: Learned | undefined): Machine {
  const { configServer, configServers } = machine
  return learned?.isCandidate === true && !hasConfigServerIn(machine, configServers)
    ? { ...machine, configServers: [...configServers, configServer] }
    : machine
}

/** Whether the host's own config server is in the list. A host starts with its config server if its own list has it. */
export function hasConfigServerIn({ configServer }: Machine, list: readonly MachineServer[]): boolean {
  return list.some(({ id }) => id === configServer.id)
}

/** The servers that have the same address in both lists. */
export function common(list: readonly MachineServer[], other: readonly MachineServer[]): MachineServer[] {
  return list.filter(({ id, address }) => other.some((each) => each.id === id && each.address === address))
}
