// A replica that hosts the key-value store.
import type { BytesPort } from '@coppice/protocol'
import { startReplica, type GroupParts, type RunningReplica, type StartReplicaOptions } from '@coppice/replica/server'
import { KvMachine, type Mergeable } from '../core.js'
import { shownTables } from './shown-tables.js'

/** Options of a replica that hosts the store. */
export interface StartVkvReplicaOptions extends Omit<StartReplicaOptions, 'machine' | 'shows'> {
  /**
   * Types and rules of your own for mergeable values. Give all replicas of a group the same list, and
   * only add to its end: the group uses each once every member has it.
   */
  readonly mergeables?: readonly Mergeable[] | undefined
  /**
   * Memory in which it remembers what keys were before, bytes; 0: none. Default 128 MiB, and 512 MiB once the
   * etcd API is used. It goes to
   * the disk with each snapshot.
   */
  readonly historyBytes?: number | undefined
}

/**
 * Resolves when the replica has loaded its state and takes part. Rejects with a StartupError that
 * says why it cannot.
 */
export function startVkvReplica({
  mergeables,
  historyBytes,
  ...options
}: StartVkvReplicaOptions): Promise<RunningReplica> {
  return startReplica({ ...options, ...vkvParts({ mergeables, historyBytes }) })
}

/** What a group that is a key-value store needs of its own, for a replica that hosts several groups. */
export function vkvParts({
  mergeables,
  historyBytes,
}: Pick<StartVkvReplicaOptions, 'mergeables' | 'historyBytes'>): Pick<GroupParts, 'machine' | 'shows'> {
  if (historyBytes !== undefined && !(Number.isSafeInteger(historyBytes) && historyBytes >= 0))
    throw new RangeError(`history: ${historyBytes} is not a valid number of bytes`)
  const machine = (bytes: BytesPort): KvMachine => new KvMachine(bytes, mergeables, historyBytes)
  return { machine, shows: shownTables }
}
