// Restores and recovers simulated hosts with the production code that `coppice restore` and `coppice recover` use.
import { foundingRegister } from '@coppice/configsvc'
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { BytesPort, Epoch, Index } from '@coppice/protocol'
import { foundingMeta, restoredSnapshot, StoredState } from '@coppice/replica'
import { type Cluster, type ReplicaHost, type StoreContent, WitnessedMachine } from '@coppice/sim/internal/kit'

const NO_WITNESS = { applied: () => undefined, answered: () => undefined, changed: () => undefined }

/** Builds a state by applying the snapshot and all log records in a store, committed or not. */
export function stateIn(store: StoreContent, bytes: BytesPort): StoredState {
  const machine = new WitnessedMachine(bytes, NO_WITNESS, undefined, undefined)
  const state = new StoredState({ minLogBytesKept: 0 }, store.meta.lineage, machine, bytes)
  const header = store.snapshot
  if (header !== undefined)
    for (const [i, chunk] of store.chunksBySnapshot.get(header.snapshotId)!.entries())
      state.addSnapshotChunk(header, i, chunk)
  for (const record of store.records) state.addRecord(record.bytes)
  state.begin()
  return state
}

/** Puts `state` on the empty disk of a replica that has not started yet (P7). */
export function restoreInto(cluster: Cluster, { store }: ReplicaHost, state: StoredState, index: Index): void {
  for (const write of restoredSnapshot(state, index, cluster.bytes).writes) store.apply(write)
  store.meta = { ...store.meta, restored: { cluster: 'old', index: state.log.nextIndex } }
  cluster.oracle.commits.beginAt(index)
}

/** Sets up the first config server and the first replica as a rebuilt cluster, before either has started (P8). */
export function found(cluster: Cluster, state: StoredState, start: Index, epoch: Epoch): void {
  const [config, replica] = [cluster.configs[0]!, cluster.replicas[0]!]
  restoreInto(cluster, replica, state, start)
  const clusterId = 'old~rebuilt'
  const meta = foundingMeta(replica.store.meta, clusterId, epoch, start)
  replica.store.apply({ kind: 'meta', meta })
  const { checkpointId } = meta
  cluster.oracle.registers.enterSent(epoch, checkpointId, 0)
  const entryOf = ({ id, storeId, address }: typeof config | typeof replica) => ({ id, storeId, address })
  const { wanted, params } = cluster.plan
  const main = { group: DEFAULT_GROUP, replica: entryOf(replica), epoch, checkpointId, start, wanted, params }
  config.install(
    foundingRegister({
      clusterId,
      configServer: entryOf(config),
      formerConfigServers: [],
      groups: [{ ...main, detail: 'recovered' }],
      removedGroups: [],
    }),
  )
}
