// The messages between a rebuilt cluster and the cluster that it replaces (PROTOCOL P8). The statements are signed
// documents, so that a client can carry them, and so that they stay verifiable after a rotation of the CA.
import * as z from 'zod/mini'
import { supersedes } from './cluster-id.ts'
import type { ClusterId, Index } from '../cluster/ids.ts'
import { epochAt, GENESIS_NEXT, lastOf, type Lineage } from '../formats/lineage.ts'

const index = z.int().check(z.gte(0))
const clusterId = z.string().check(z.minLength(1), z.maxLength(64))
const address = z.string().check(z.minLength(1), z.maxLength(255))

/**
 * A statement as JSON, with the certificate chain and the signature of the server that made it. A server without a
 * certificate leaves both out.
 */
export const signedSchema = z.object({
  body: z.string(),
  chain: z.optional(z.string()),
  signature: z.optional(z.string()),
})
export type Signed = z.infer<typeof signedSchema>

const forkSchema = z.object({
  /** The copy has every write that was acknowledged in this epoch or an earlier one. 0 guarantees nothing. */
  completeThrough: index,
  /** The epoch of the copy's last entry, and the index at which that epoch starts. */
  epoch: index,
  start: index,
  /** The end of the copy's log. */
  end: index,
})
/** The point in a group's log from which a rebuilt cluster continues. */
export type Fork = z.infer<typeof forkSchema>

export const noticeSchema = z.object({
  clusterId,
  replaces: clusterId,
  /** A recovery is meant to replace its cluster. A restore may be a rehearsal. */
  by: z.enum(['recovery', 'restore']),
  /** The address of the rebuilt cluster's first config server. */
  address,
  /** By a hash of the group's name, because anybody may read a notice. */
  forks: z.record(z.string(), forkSchema),
})
/** The statement that one cluster was rebuilt from another. */
export type SuccessionNotice = z.infer<typeof noticeSchema>

export const strandedReportSchema = z.object({
  /** The replaced cluster, and its replica that holds the writes. */
  clusterId,
  id: z.string().check(z.minLength(1), z.maxLength(64)),
  address,
  writes: index.check(z.gte(1)),
  isForked: z.optional(z.boolean()),
})
/** The statement of a fenced replica that it holds writes which the cluster that replaced its own lacks. */
export interface StrandedReport {
  /** The id of the replaced cluster. */
  readonly clusterId: string
  /** Set if the replica holds another history of this same cluster (M6). `writes` may then count log entries. */
  readonly isForked?: boolean | undefined
  /** The id of the fenced replica. */
  readonly id: string
  /** The address that the replica had. */
  readonly address: string
  /** The number of writes. */
  readonly writes: number
}

/** Returns the content of a statement, or undefined if it does not have this form. It does not check the signature. */
export function bodyOf<T>(schema: z.ZodMiniType<T>, { body }: Signed): T | undefined {
  try {
    return schema.parse(JSON.parse(body))
  } catch {
    return undefined
  }
}

/** The request and the response of `POST /succession`. */
export const successionMessageSchema = z.object({
  clusterId: z.string().check(z.maxLength(64)),
  notices: z.array(signedSchema).check(z.maxLength(512)),
  /** In a response to a server or an operator: the addresses of the responding cluster and its predecessors. */
  addresses: z.optional(z.array(address)),
  /** In a request: a `StrandedReport`. */
  report: z.optional(signedSchema),
  /** In a request of an operator: stop alerting about the reports so far. */
  dismiss: z.optional(z.literal(true)),
})
export type SuccessionMessage = z.infer<typeof successionMessageSchema>

/** The content of a server's succession.json. */
export const successionFileSchema = z.object({
  format: z.literal(1),
  /** The notices of this cluster, its predecessors and, once this server is fenced, its successors. */
  notices: z._default(z.array(signedSchema), []),
  /** The addresses of the clusters that this one has replaced. Config servers keep announcing this cluster there. */
  formerAddresses: z._default(z.array(address), []),
  /** Set when this server is fenced: the successor, and addresses at which it was seen. */
  replacedBy: z.optional(z.object({ clusterId, addresses: z.array(address) })),
  /** Set when this replica is fenced because it holds another history of its own cluster (M6): the reason. */
  forked: z.optional(z.string()),
  /** With `forked`: the group, the first index that it lacks if that is known, and the servers to report to. */
  fork: z.optional(z.object({ group: z.string(), from: z.optional(index), addresses: z.array(address) })),
  reports: z._default(z.array(z.extend(strandedReportSchema, { isDismissed: z.boolean() })), []),
})
export type SuccessionFile = z.infer<typeof successionFileSchema>

/** Returns the fork of a copy whose log has this lineage and ends at `end`. */
export function forkOf(lineage: Lineage, end: Index, completeThrough: number): Fork {
  const [epoch, start] = lastOf(lineage.filter(([, first]) => first < end))
  return { completeThrough, epoch: Math.max(epoch, 0), start, end }
}

/** Returns the notices that lead to the cluster `id`, its own first. */
export function ancestryOf(id: ClusterId, notices: readonly SuccessionNotice[]): SuccessionNotice[] {
  const own = notices.find((each) => each.clusterId === id && supersedes(id, each.replaces))
  return own === undefined ? [] : [own, ...ancestryOf(own.replaces, notices)]
}

/** The log of one group at a fenced replica. */
export interface FencedLog {
  readonly clusterId: ClusterId
  /** The key of the group in `SuccessionNotice.forks`. */
  readonly key: string
  readonly lineage: Lineage
  readonly end: Index
}

/**
 * Returns the index from which the successor may lack acknowledged entries of this log, or undefined if the notices do
 * not show how the two clusters are related. Indexes keep growing through rebuilds, so the index may lie in the log of a
 * predecessor.
 */
export function firstStrandedIndex(
  log: FencedLog,
  successor: ClusterId,
  notices: readonly SuccessionNotice[],
): Index | undefined {
  const theirs = ancestryOf(successor, notices)
  const ours = ancestryOf(log.clusterId, notices)
  const their = theirs.find(
    ({ replaces }) => replaces === log.clusterId || ours.some((own) => own.replaces === replaces),
  )
  if (their === undefined) return undefined
  // A group that one of the rebuilds did not keep is missing entirely.
  if (theirs.slice(0, theirs.indexOf(their) + 1).some(({ forks }) => forks[log.key] === undefined)) return GENESIS_NEXT
  const fork = their.forks[log.key]!
  if (their.replaces === log.clusterId) return firstMissing(log, fork)
  // Both clusters were rebuilt from a common predecessor, and share what both took from it.
  const own = ours.find(({ replaces }) => replaces === their.replaces)!.forks[log.key]
  if (own === undefined) return GENESIS_NEXT
  const [earlier, later] = own.epoch <= fork.epoch ? [own, fork] : [fork, own]
  return Math.min(earlier.end, own.epoch === fork.epoch ? later.end : later.start)
}

function firstMissing({ lineage, end }: FencedLog, fork: Fork): Index {
  // Entries that were still in flight in an epoch that the copy covers were never acknowledged.
  if (epochAt(lineage, end - 1) <= fork.completeThrough && lastOf(lineage)[0] <= fork.completeThrough) return end
  const next = lineage.find(([epoch]) => epoch > fork.epoch)?.[1]
  if (lineage.some(([epoch]) => epoch === fork.epoch)) return Math.min(end, fork.end, next ?? end)
  // This log has not seen the copy's last epoch. Either it is simply older, or that epoch lost against a later one.
  if (next === undefined) return end
  return Math.min(fork.start, lastOf(lineage.filter(([epoch]) => epoch < fork.epoch))[1] || GENESIS_NEXT)
}
