// Control messages between replicas: the requests of a state transfer (PROTOCOL 5), whose replies are in transfer.ts,
// and the comparison of states (I9).
import { z } from 'zod'
import { DEED_BLOCK, MAX_DEED_BLOCKS } from '../limits.js'
import { access, askAccess } from './access.js'
import { group, index, tag, versions } from './fields.js'

const fetchLog = z.strictObject({
  kind: z.literal('fetchLog'),
  group,
  token: index,
  from: index,
  /** Epoch of entry from − 1: the source ships only if its own log agrees there. */
  fromEpoch: index,
  /** Exclusive end; shipped no further than this. */
  to: index,
  /** True: ship only what is committed (learning while the epoch runs). */
  committedOnly: z.boolean(),
})
const fetchSnapshot = z.strictObject({
  kind: z.literal('fetchSnapshot'),
  group,
  token: index,
  /** '' asks for the newest usable one. */
  snapshotId: tag,
  chunk: index,
  /** Only a snapshot at or above this index will do. The source takes one if necessary. */
  minIndex: index.optional(),
})
const fetchRefused = z.strictObject({
  kind: z.literal('fetchRefused'),
  group,
  token: index,
  /** `onItsWay`: a repeated request whose answer is still being read or sent. */
  reason: z.enum(['compacted', 'mismatch', 'noSnapshot', 'notServing', 'onItsWay']),
})
/**
 * The primary takes the hash of its state at this index; a member that gets there takes its own.
 */
const hashAt = z.strictObject({ kind: z.literal('hashAt'), group, epoch: index, index })
/** Checksums of the effects of these entries at the primary, one for each block. */
const deeds = z.strictObject({
  kind: z.literal('deeds'),
  group,
  epoch: index,
  /** The hash format. Hashes of different formats are not compared. */
  format: index,
  from: index,
  to: index,
  sums: z.array(index).max(MAX_DEED_BLOCKS),
})
/** A member's checksum differs from the primary's. Carries a hash for each entry from `from` on. */
const otherDeeds = z.strictObject({
  kind: z.literal('otherDeeds'),
  group,
  epoch: index,
  from: index,
  hashes: z.array(index).max(DEED_BLOCK),
})
/** A member's checksums match the primary's up to `to`. */
const sameDeeds = z.strictObject({ kind: z.literal('sameDeeds'), group, epoch: index, to: index })
/** The primary tells a member that its state differs since `index`. `rebuild` is true if a majority has outvoted it. */
const diverged = z.strictObject({
  kind: z.literal('diverged'),
  group,
  epoch: index,
  index,
  command: z.string().max(64),
  rebuild: z.boolean(),
})
/** The primary asks its members which versions their programs have. */
const askVersions = z.strictObject({ kind: z.literal('askVersions'), group, epoch: index, round: index })
const versionsAnswer = z.strictObject({ kind: z.literal('versions'), group, epoch: index, round: index, versions })
export const replicaToReplicaControlSchema = z.discriminatedUnion('kind', [
  askVersions,
  versionsAnswer,
  fetchLog,
  fetchSnapshot,
  fetchRefused,
  hashAt,
  deeds,
  otherDeeds,
  sameDeeds,
  diverged,
  askAccess,
  access,
])
/** Requests of a transfer between replicas (PROTOCOL 5), and for a hash (I9). */
export type ReplicaToReplicaControl = z.infer<typeof replicaToReplicaControlSchema>
