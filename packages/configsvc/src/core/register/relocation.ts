// Removes the former addresses from the register of a relocated cluster (PROTOCOL M4).
import { isRelocation, UNKNOWN_ADDRESS } from '@coppice/protocol'
import type { ClusterFacts, ConfigState, ServerAddress, ServerStore } from '@coppice/protocol'
import type { ConfigOptions } from '../io.ts'

export type Given = Pick<ConfigOptions, 'id' | 'address' | 'peers' | 'confirmed'>

const listOf = ({ id, address, peers }: Given): ServerAddress[] => [{ id, address }, ...peers]

/**
 * Returns the value without its addresses if this server was given a complete new list, and otherwise undefined. `main`
 * is the value of that group which this server has accepted.
 */
export function relocated(value: ConfigState, options: Given, main: ConfigState | undefined): ConfigState | undefined {
  const given = listOf(options)
  const history = { confirmed: options.confirmed, main: main?.configServers }
  if (!value.configServers.some((s) => s.id === options.id) || !isRelocation(value.configServers, given, history))
    return undefined
  return {
    ...value,
    configServers: value.configServers.map((s) => ({ ...s, address: given.find((g) => g.id === s.id)!.address })),
    servers: value.servers.map((s) => ({ ...s, address: UNKNOWN_ADDRESS })),
  }
}

/** The value with only those addresses that this server may use and pass on. */
export function usable(value: ConfigState, given: Given, main: ConfigState | undefined): ConfigState {
  return relocated(value, given, main) ?? value
}

/**
 * The arguments of `StoreGuard.confirm` at a config server. An entry counts once it is both durable and chosen, because
 * until then a crash or another leader can bring the former addresses back.
 */
export function listsToConfirm(
  durable: ConfigState | undefined,
  chosen: ConfigState | undefined,
  given: Given,
): [stored: ServerAddress[], given: ServerAddress[]] {
  const isChosen = ({ id, address }: ServerAddress): boolean =>
    chosen?.configServers.some((s) => s.id === id && s.address === address) === true
  return [durable?.configServers.filter(isChosen) ?? [], listOf(given)]
}

/** The facts for the `StoreGuard` of a config server with this value of `main`. */
export function clusterFactsOf(main: ConfigState | undefined, given: Given, isLeader: boolean): ClusterFacts {
  const value = main && usable(main, given, main)
  const voters = value?.configServers ?? []
  const configServers = [...given.peers, ...voters]
  return { configServers, voters, isFormed: main !== undefined, isLeader, isRelocated: value !== main }
}

/** The address of a store according to `main`, or undefined if it is not known. */
export function registeredAddress(main: ConfigState | undefined, { storeId }: ServerStore): string | undefined {
  const entry = main && [...main.configServers, ...main.servers].find((s) => s.storeId === storeId)
  return entry?.address === UNKNOWN_ADDRESS ? undefined : entry?.address
}
