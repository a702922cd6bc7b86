// The messages of etcd's Lock, Election, Cluster and Maintenance services, and of gRPC's health service.
import { bool, bytes, enumOf, int64, integer, string, uint32, uint64 } from './fields.ts'
import { Empty, header, KeyValue } from './kv.ts'
import { message, repeated } from './message.ts'

export const LockRequest = message({ name: [1, bytes], lease: [2, int64] })
export const LockResponse = message({ header, key: [2, bytes] })
export const UnlockRequest = message({ key: [1, bytes] })

export const LeaderKey = message({ name: [1, bytes], key: [2, bytes], rev: [3, integer], lease: [4, int64] })
export const CampaignRequest = message({ name: [1, bytes], lease: [2, int64], value: [3, bytes] })
export const CampaignResponse = message({ header, leader: [2, LeaderKey] })
export const ProclaimRequest = message({ leader: [1, LeaderKey], value: [2, bytes] })
export const ResignRequest = message({ leader: [1, LeaderKey] })
export const LeaderRequest = message({ name: [1, bytes] })
export const LeaderResponse = message({ header, kv: [2, KeyValue] })

export const Member = message({
  id: [1, uint64, 'ID'],
  name: [2, string],
  peerUrls: [3, repeated(string), 'peerURLs'],
  clientUrls: [4, repeated(string), 'clientURLs'],
  isLearner: [5, bool, 'isLearner'],
})
export const MemberListResponse = message({ header, members: [2, repeated(Member)] })

export const MoveLeaderRequest = message({ targetId: [1, uint64, 'targetID'] })

export const StatusResponse = message({
  header,
  version: [2, string],
  dbSize: [3, integer, 'dbSize'],
  leader: [4, uint64],
  raftIndex: [5, integer, 'raftIndex'],
  raftTerm: [6, integer, 'raftTerm'],
  raftAppliedIndex: [7, integer, 'raftAppliedIndex'],
  errors: [8, repeated(string)],
  dbSizeInUse: [9, integer, 'dbSizeInUse'],
  isLearner: [10, bool, 'isLearner'],
  storageVersion: [11, string, 'storageVersion'],
  dbSizeQuota: [12, integer, 'dbSizeQuota'],
  downgradeInfo: [13, Empty, 'downgradeInfo'],
})

export const ALARM_GET = 0
export const ALARM_ACTIVATE = 1
export const ALARM_NO_SPACE = 1
const alarmType = enumOf('NONE', 'NOSPACE', 'CORRUPT')
export const AlarmRequest = message({ action: [1, enumOf('GET', 'ACTIVATE', 'DEACTIVATE')], alarm: [3, alarmType] })
const AlarmMember = message({ memberId: [1, uint64, 'memberID'], alarm: [2, alarmType] })
export const AlarmResponse = message({ header, alarms: [2, repeated(AlarmMember)] })

export const HashResponse = message({ header, hash: [2, uint32] })
export const HashKvRequest = message({ revision: [1, integer] })
export const HashKvResponse = message({
  header,
  hash: [2, uint32],
  compactRevision: [3, integer],
  hashRevision: [4, integer],
})

export const SnapshotResponse = message({
  header,
  remainingBytes: [2, integer],
  blob: [3, bytes],
  version: [4, string],
})

export const SERVING = 1
export const NOT_SERVING = 2
export const HealthResponse = message({ status: [1, enumOf('UNKNOWN', 'SERVING', 'NOT_SERVING')] })
