// A replica in this process, with its store on disk and its HTTP interface.
export { startReplica } from '@coppice/server/replica'
export type {
  GroupParts,
  Leading,
  MakeGroup,
  MakeMachine,
  RunningReplica,
  StartReplicaOptions,
} from '@coppice/server/replica'
